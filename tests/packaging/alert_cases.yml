# Unit tests for `promtool test rules`. Each series has one sample a minute.
rule_files: [alerts.yml]
tests:
  - name: a workstation that is off and a restart of a storage computer are normal
    interval: 1m
    input_series:
      - {series: 'lms_desktop_service_up{job="lab",instance="a"}', values: 1 0 0 0 1x30}
      - {series: 'lms_desktop_joined{job="lab",instance="a"}', values: 1x34}
      - {series: 'lms_desktop_quorum{job="lab",instance="a"}', values: 1 0 0 0 1x30}
      - {series: 'lms_desktop_computer_up{job="lab",instance="a",id="2",name="b",storage="true"}', values: 1 0 0 0 1x30}
      - {series: 'lms_desktop_computer_up{job="lab",instance="a",id="4",name="pc",storage="false"}', values: 0x34}
      - {series: 'lms_desktop_errors{job="lab",instance="a",area="disk"}', values: 0x34}
      - {series: 'node_textfile_mtime_seconds{job="lab",instance="a",file="/x/lms-desktop.prom"}', values: 0+60x34}
      - {series: 'node_textfile_mtime_seconds{job="lab",instance="a",file="/x/apt.prom"}', values: 0x34}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: a dead storage computer has one alert, however many computers report it
    interval: 1m
    input_series:
      - {series: 'lms_desktop_service_up{job="lab",instance="a"}', values: 1x20}
      - {series: 'lms_desktop_computer_up{job="lab",instance="a",id="3",name="c",storage="true"}', values: 0x20}
      - {series: 'lms_desktop_computer_up{job="lab",instance="b",id="3",name="c",storage="true"}', values: 0x20}
      - {series: 'lms_desktop_errors{job="lab",instance="a",area="storage_computer"}', values: 1x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: LmsStorageComputerDown
        exp_alerts:
          - exp_labels: {job: lab, id: "3", name: c, severity: critical}
            exp_annotations: {summary: The storage computer c is offline. Turn it on or replace it.}
    promql_expr_test:
      - {expr: count(ALERTS), eval_time: 20m, exp_samples: [{labels: "{}", value: 1}]}

  - name: syncing has stopped only if no computer has a quorum
    interval: 1m
    input_series:
      - {series: 'lms_desktop_quorum{job="lab",instance="a"}', values: 0x20}
      - {series: 'lms_desktop_quorum{job="lab",instance="b"}', values: 1x9 0x10}
    alert_rule_test:
      - {eval_time: 14m, alertname: LmsSyncStopped, exp_alerts: []}
      - eval_time: 15m
        alertname: LmsSyncStopped
        exp_alerts:
          - exp_labels: {job: lab, severity: critical}
            exp_annotations:
              summary: The school has stopped syncing. Turn on the storage computers and check their network.

  - name: a stopped service and a computer without a school are reported by their own exporters
    interval: 1m
    input_series:
      - {series: 'lms_desktop_service_up{job="lab",instance="a"}', values: 0x5}
      - {series: 'lms_desktop_service_up{job="lab",instance="b"}', values: 1x5}
      - {series: 'lms_desktop_joined{job="lab",instance="b"}', values: 0x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: LmsServiceDown
        exp_alerts:
          - exp_labels: {job: lab, instance: a, severity: critical}
            exp_annotations: {summary: LMS Desktop is stopped or has no school on a. Run lms-desktop doctor there.}
          - exp_labels: {job: lab, instance: b, severity: critical}
            exp_annotations: {summary: LMS Desktop is stopped or has no school on b. Run lms-desktop doctor there.}

  - name: an error that one computer reports is enough
    interval: 1m
    input_series:
      - {series: 'lms_desktop_errors{job="lab",instance="a",area="backup"}', values: 1x15}
      - {series: 'lms_desktop_errors{job="lab",instance="b",area="backup"}', values: 0x15}
    alert_rule_test:
      - {eval_time: 14m, alertname: LmsHealthError, exp_alerts: []}
      - eval_time: 15m
        alertname: LmsHealthError
        exp_alerts:
          - exp_labels: {job: lab, area: backup, severity: warning}
            exp_annotations:
              summary: The school has an error (backup). Run lms-desktop doctor on a storage computer.

  - name: a storage computer that is cut off is reported, although it sees itself as online
    interval: 1m
    input_series:
      - {series: 'lms_desktop_quorum{job="lab",instance="a"}', values: 1x15}
      - {series: 'lms_desktop_quorum{job="lab",instance="c"}', values: 0x15}
      - {series: 'lms_desktop_computer_up{job="lab",instance="a",id="1",name="a",storage="true"}', values: 1x15}
      - {series: 'lms_desktop_computer_up{job="lab",instance="a",id="3",name="c",storage="true"}', values: 0x15}
      - {series: 'lms_desktop_computer_up{job="lab",instance="c",id="1",name="a",storage="true"}', values: 0x15}
      - {series: 'lms_desktop_computer_up{job="lab",instance="c",id="3",name="c",storage="true"}', values: 1x15}
      - {series: 'lms_desktop_errors{job="lab",instance="a",area="storage_computer"}', values: 1x15}
    alert_rule_test:
      - eval_time: 15m
        alertname: LmsHealthError
        exp_alerts:
          - exp_labels: {job: lab, area: storage_computer, severity: warning}
            exp_annotations:
              summary: The school has an error (storage_computer). Run lms-desktop doctor on a storage computer.

  - name: stale and missing metrics are not mistaken for health
    interval: 1m
    input_series:
      - {series: 'node_textfile_mtime_seconds{job="lab",instance="a",file="/x/lms-desktop.prom"}', values: 0x11}
    alert_rule_test:
      - eval_time: 11m
        alertname: LmsMetricsStale
        exp_alerts:
          - exp_labels: {job: lab, instance: a, file: /x/lms-desktop.prom, severity: warning}
            exp_annotations: {summary: The metrics of a are out of date. Check lms-desktop-metrics.service there.}
      - eval_time: 5m
        alertname: LmsMetricsMissing
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No computer reports on the school. Check the storage computers and their node_exporter.
