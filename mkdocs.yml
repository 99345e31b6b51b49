site_name: LMS Desktop
site_dir: build/site
strict: true
use_directory_urls: false  # The site also works from a folder, without a web server.
theme:
  name: readthedocs
  highlightjs: false  # It would be loaded from the internet.
hooks:
  - packaging/message_reference.py
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
nav:
  - Home: index.md
  - Tutorial: tutorial.md
  - Guides:
      - guides/student.md
      - guides/troubleshooting-student.md
      - guides/unsent-work.md
      - guides/accessibility.md
      - guides/languages.md
      - guides/instructor.md
      - guides/running-a-class.md
      - guides/gradebook.md
      - guides/report-cards.md
      - guides/autograding.md
      - guides/external-graders.md
      - guides/moving-courses.md
      - guides/writing-quizzes.md
      - guides/running-quizzes.md
      - guides/paper-tests.md
      - guides/paper-commands.md
      - guides/troubleshooting-instructor.md
      - guides/administrator.md
      - guides/gpu-host.md
      - guides/next-year.md
      - guides/data-protection.md
      - guides/scripting.md
      - guides/repair.md
      - guides/home-access.md
      - guides/from-source.md
      - guides/usb-stick.md
      - guides/install-debian.md
      - guides/ansible.md
      - guides/install-windows.md
      - guides/frozen-computers.md
      - guides/gateway.md
      - guides/updating.md
      - guides/windows-checklist.md
      - guides/troubleshooting-administrator.md
  - Other languages:
      - daily-work/es.md
      - daily-work/fr.md
      - daily-work/pt_BR.md
      - daily-work/ar.md
      - daily-work/hi.md
  - Design:
      - architecture.md
      - security.md
      - design/consensus.md
      - design/offline-writes.md
      - design/files.md
      - design/keys.md
      - design/backup.md
      - design/updates.md
      - design/grades.md
      - design/content.md
      - design/quizzes.md
      - design/home-access.md
      - design/tutor.md
  - Reference:
      - development/protocol.md
      - messages.md
      - limits.md
      - known-limitations.md
      - claims.md
      - benchmarks.md
  - Development:
      - development/testing.md
      - development/recipes.md
      - development/releasing.md
      - development/dependencies.md
