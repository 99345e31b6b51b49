# Prometheus alert rules for the metrics of `lms-desktop computers list --prometheus`.
# Every storage computer reports on the whole school, so most rules merge their reports into one alert.
# The delays let a computer restart without an alert.
groups:
  - name: lms-desktop
    rules:
      - alert: LmsSyncStopped
        expr: max by (job) (lms_desktop_quorum) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The school has stopped syncing. Turn on the storage computers and check their network.

      - alert: LmsStorageComputerDown
        expr: max by (job, id, name) (lms_desktop_computer_up{storage="true"}) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The storage computer {{ $labels.name }} is offline. Turn it on or replace it.

      - alert: LmsServiceDown
        expr: lms_desktop_service_up == 0 or lms_desktop_joined == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: LMS Desktop is stopped or has no school on {{ $labels.instance }}. Run lms-desktop doctor there.

      # An outage is left to the first two rules only while one of them sees it. They miss a storage computer
      # that is cut off or needs a repair, because it reports itself as online.
      - alert: LmsHealthError
        expr: >-
          max by (job, area) (lms_desktop_errors) > 0
          unless on (job, area) (
            lms_desktop_errors{area=~"quorum|storage_computer"}
            and on (job) (
              max by (job) (lms_desktop_quorum) == 0
              or max by (job, id) (lms_desktop_computer_up{storage="true"}) == 0
            )
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The school has an error ({{ $labels.area }}). Run lms-desktop doctor on a storage computer.

      # node_exporter keeps serving a file that is no longer updated, which would hide every failure.
      - alert: LmsMetricsStale
        expr: time() - node_textfile_mtime_seconds{file=~"(.*/)?lms-desktop\\.prom"} > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The metrics of {{ $labels.instance }} are out of date. Check lms-desktop-metrics.service there.

      - alert: LmsMetricsMissing
        expr: absent(lms_desktop_service_up)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No computer reports on the school. Check the storage computers and their node_exporter.
