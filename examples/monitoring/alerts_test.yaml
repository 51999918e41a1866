# Tests of the alert rules: promtool test rules alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a healthy cluster of three
    interval: 30s
    input_series:
      - {series: 'up{job="grove", instance="a:9180"}', values: 1x40}
      - {series: 'grove_leading{job="grove", instance="a:9180"}', values: 1x40}
      - {series: 'grove_leading{job="grove", instance="b:9180"}', values: 0x40}
      - {series: 'grove_serving{job="grove", instance="a:9180"}', values: 1x40}
      - {series: 'synced_followers{job="grove", instance="a:9180"}', values: 2x40}
      - {series: 'quorum_size{job="grove", instance="a:9180"}', values: 3x40}
      - {series: 'quorum_size{job="grove", instance="b:9180"}', values: 3x40}
      - {series: 'fsynctime_sum{job="grove", instance="a:9180"}', values: 0+600x40}
      - {series: 'fsynctime_count{job="grove", instance="a:9180"}', values: 0+300x40}
      # Each of three servers counts the same expired sessions, one in two seconds.
      - {series: 'stale_sessions_expired{job="grove", instance="a:9180"}', values: 0+15x40}
      - {series: 'stale_sessions_expired{job="grove", instance="b:9180"}', values: 0+15x40}
      - {series: 'stale_sessions_expired{job="grove", instance="c:9180"}', values: 0+15x40}
    alert_rule_test:
      - {eval_time: 15m, alertname: GroveSessionsExpire}
      - {eval_time: 15m, alertname: GroveServerDown}
      - {eval_time: 15m, alertname: GroveNoLeader}
      - {eval_time: 15m, alertname: GroveNotServing}
      - {eval_time: 15m, alertname: GroveMemberMissing}
      - {eval_time: 15m, alertname: GroveSlowDisk}
  - name: the data grows until it fills the memory of a, while b has no limit
    interval: 1m
    input_series:
      - {series: 'grove_memory_data_bytes{job="grove", instance="a:9180"}', values: 50x9 90x9 100x9}
      - {series: 'grove_memory_capacity_bytes{job="grove", instance="a:9180"}', values: 100x29}
      - {series: 'grove_memory_full{job="grove", instance="a:9180"}', values: 0x19 1x9}
      - {series: 'grove_memory_data_bytes{job="grove", instance="b:9180"}', values: 100x29}
      - {series: 'grove_memory_capacity_bytes{job="grove", instance="b:9180"}', values: 0x29}
      - {series: 'grove_memory_full{job="grove", instance="b:9180"}', values: 0x29}
    alert_rule_test:
      - {eval_time: 9m, alertname: GroveLittleMemory}
      - eval_time: 19m
        alertname: GroveLittleMemory
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "The data of a:9180 takes more than 80 % of the memory that it may take"
              action: "Delete nodes, or give more memory to the member that 'grove doctor' names"
      - {eval_time: 19m, alertname: GroveMemoryFull}
      - {eval_time: 21m, alertname: GroveLittleMemory}
      - eval_time: 21m
        alertname: GroveMemoryFull
        exp_alerts:
          - exp_labels: {severity: critical, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "a:9180 accepts only deletes, for lack of memory"
              action: "Delete nodes, or give more memory to the member that 'grove doctor' names"
  - name: a member is missing, and the disk of the leader is slow
    interval: 30s
    input_series:
      - {series: 'up{job="grove", instance="c:9180"}', values: 0x40}
      - {series: 'synced_followers{job="grove", instance="a:9180"}', values: 1x40}
      - {series: 'quorum_size{job="grove", instance="a:9180"}', values: 3x40}
      - {series: 'fsynctime_sum{job="grove", instance="a:9180"}', values: 0+6000x40}
      - {series: 'fsynctime_count{job="grove", instance="a:9180"}', values: 0+60x40}
    alert_rule_test:
      - eval_time: 15m
        alertname: GroveServerDown
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "c:9180"}
            exp_annotations:
              summary: "c:9180 does not run, or its admin port cannot be reached"
              action: "Read its log, and start it again"
      - eval_time: 15m
        alertname: GroveMemberMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: grove}
            exp_annotations:
              summary: "A member does not follow the leader: the next failure may stop the cluster"
              action: "Find it with 'grove status'. Start it, or repair the network to it. If its disk is lost, see 'grove manual cluster'"
      - eval_time: 15m
        alertname: GroveSlowDisk
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "The disk of a:9180 needs more than 50 ms for each sync of the log"
              action: "Move the data directory to a dedicated or faster disk. Look for other programs that write to that disk"
  - name: a disk hangs for one sample
    interval: 30s
    input_series:
      - {series: 'grove_trouble{job="grove", instance="a:9180", state="disk_hangs"}', values: 0 0 1 0x40}
      - {series: 'grove_trouble{job="grove", instance="a:9180", state="no_quorum"}', values: 0x40}
    alert_rule_test:
      - eval_time: 3m
        alertname: GroveTrouble
        exp_alerts:
          - exp_labels: {severity: critical, job: grove, instance: "a:9180", state: disk_hangs}
            exp_annotations:
              summary: "a:9180 has stopped serving clients in the last five minutes: disk_hangs"
              action: "This state concerns only that member. Check the cluster with 'grove doctor', and see 'grove manual troubleshooting'"
      - {eval_time: 10m, alertname: GroveTrouble}
  - name: no leader
    interval: 30s
    input_series:
      - {series: 'grove_leading{job="grove", instance="a:9180"}', values: 0x40}
      - {series: 'grove_leading{job="grove", instance="b:9180"}', values: 0x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: GroveNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: grove}
            exp_annotations:
              summary: "No member that Prometheus reaches is the leader: the cluster may accept no writes"
              action: "Run 'grove status' from where the clients are. Start the members that are down, and repair the network to those that are unreachable"
  - name: all members are down
    interval: 30s
    input_series:
      - {series: 'up{job="grove", instance="a:9180"}', values: 0x40}
      - {series: 'up{job="grove", instance="b:9180"}', values: 0x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: GroveNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: grove}
            exp_annotations:
              summary: "No member that Prometheus reaches is the leader: the cluster may accept no writes"
              action: "Run 'grove status' from where the clients are. Start the members that are down, and repair the network to those that are unreachable"
  - name: the publisher of a fails and leaves its copy of the stream behind, and later b publishes nothing either
    interval: 1m
    input_series:
      - {series: 'grove_plugin_up{job="grove", instance="a:9180", plugin="nats"}', values: 1 0x19}
      - {series: 'grove_plugin_up{job="grove", instance="b:9180", plugin="nats"}', values: 1x9 0x9}
      - {series: 'grove_plugin_up{job="grove", instance="b:9180", plugin="redis"}', values: 1x19}
      - {series: 'grove_plugin_warning{job="grove", instance="b:9180", plugin="nats"}', values: 0 1x8 0x9}
      - {series: 'grove_plugin_crash_loop{job="grove", instance="b:9180", plugin="redis"}', values: 1x19}
    alert_rule_test:
      - eval_time: 8m
        alertname: GroveFrontendCrashLoop
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "b:9180", plugin: redis}
            exp_annotations:
              summary: "The frontend redis of b:9180 crashes again and again"
              action: "Read its last error with 'grove doctor'"
      - {eval_time: 3m, alertname: GroveNATSCopyBehind}
      - {eval_time: 8m, alertname: GroveNATSNotPublishing}
      - eval_time: 8m
        alertname: GroveNATSCopyBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "b:9180", plugin: nats}
            exp_annotations:
              summary: "b:9180 finds that a copy of the NATS stream, or the bucket, is behind or was damaged"
              action: "Find it with 'grove nats status', and read the log of that server"
      - eval_time: 12m
        alertname: GroveNATSNotPublishing
        exp_alerts:
          - exp_labels: {severity: critical, job: grove}
            exp_annotations:
              summary: "No member publishes changes to NATS"
              action: "Read the reason with 'grove doctor' or 'grove nats status'"
  - name: the disk of a fills, and that of b does not
    interval: 1m
    input_series:
      - {series: 'grove_disk_free_bytes{job="grove", instance="a:9180"}', values: 2000-10x170}
      - {series: 'grove_disk_min_free_bytes{job="grove", instance="a:9180"}', values: 500x170}
      - {series: 'grove_disk_free_bytes{job="grove", instance="b:9180"}', values: 2000x170}
      - {series: 'grove_disk_min_free_bytes{job="grove", instance="b:9180"}', values: 500x170}
    alert_rule_test:
      - {eval_time: 30m, alertname: GroveDiskFills}
      - eval_time: 70m
        alertname: GroveDiskFills
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "At this rate the disk of a:9180 is full within a day"
              action: "Find out what grows on the disk of the data directory, and free space"
      - {eval_time: 70m, alertname: GroveDiskLow}
      - eval_time: 120m
        alertname: GroveDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "The disk of a:9180 has less than twice data.min_free left"
              action: "Free space on the disk of the data directory, or delete nodes"
      - {eval_time: 120m, alertname: GroveDiskFull}
      - {eval_time: 160m, alertname: GroveDiskLow}
      - eval_time: 160m
        alertname: GroveDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "The disk of a:9180 is full: it pauses, or the cluster accepts only deletes"
              action: "Free space on the disk of the data directory, or delete nodes"
  - name: a certificate has 20 days left, then 2, and is renewed; the authority has a year
    interval: 1m
    input_series:
      - {series: 'grove_certificate_expiry_timestamp_seconds{job="grove", instance="a:9180", setting="tls.certificate"}', values: 1728000x4 172800x4 31536000x4}
      - {series: 'grove_certificate_expiry_timestamp_seconds{job="grove", instance="a:9180", setting="tls.peer_ca"}', values: 31536000x14}
    alert_rule_test:
      - eval_time: 3m
        alertname: GroveCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180", setting: tls.certificate}
            exp_annotations:
              summary: "A certificate in tls.certificate of a:9180 ends within 30 days"
              action: "Renew the certificate that 'grove doctor' names"
      - {eval_time: 3m, alertname: GroveCertificateEndsSoon}
      - {eval_time: 8m, alertname: GroveCertificateEnds}
      - eval_time: 8m
        alertname: GroveCertificateEndsSoon
        exp_alerts:
          - exp_labels: {severity: critical, job: grove, instance: "a:9180", setting: tls.certificate}
            exp_annotations:
              summary: "A certificate in tls.certificate of a:9180 ends within 7 days, or has ended"
              action: "Renew the certificate that 'grove doctor' names"
      - {eval_time: 13m, alertname: GroveCertificateEnds}
      - {eval_time: 13m, alertname: GroveCertificateEndsSoon}
  - name: a token in use at b has 5 days left, then 10 hours, and is replaced
    interval: 1m
    input_series:
      - {series: 'grove_token_expiry_timestamp_seconds{job="grove", instance="a:9180"}', values: 0x14}
      - {series: 'grove_token_expiry_timestamp_seconds{job="grove", instance="b:9180"}', values: 432000x4 36000x4 0x4}
    alert_rule_test:
      - eval_time: 3m
        alertname: GroveTokenExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: grove}
            exp_annotations:
              summary: "A long-lived token in use is about to expire"
              action: "Replace the token that 'grove doctor' names"
      - {eval_time: 3m, alertname: GroveTokenExpiresSoon}
      - {eval_time: 8m, alertname: GroveTokenExpires}
      - eval_time: 8m
        alertname: GroveTokenExpiresSoon
        exp_alerts:
          - exp_labels: {severity: critical, job: grove}
            exp_annotations:
              summary: "A long-lived token in use expires within a day"
              action: "Replace the token that 'grove doctor' names"
      - {eval_time: 13m, alertname: GroveTokenExpires}
      - {eval_time: 13m, alertname: GroveTokenExpiresSoon}
  - name: a client certificate in use at b has 5 days left, then 10 hours, and is replaced
    interval: 1m
    input_series:
      - {series: 'grove_client_certificate_expiry_timestamp_seconds{job="grove", instance="a:9180"}', values: 0x14}
      - {series: 'grove_client_certificate_expiry_timestamp_seconds{job="grove", instance="b:9180"}', values: 432000x4 36000x4 0x4}
    alert_rule_test:
      - eval_time: 3m
        alertname: GroveClientCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: grove}
            exp_annotations:
              summary: "A client certificate in use is about to expire"
              action: "Replace the client certificate that 'grove doctor' names"
      - {eval_time: 3m, alertname: GroveClientCertificateExpiresSoon}
      - {eval_time: 8m, alertname: GroveClientCertificateExpires}
      - eval_time: 8m
        alertname: GroveClientCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: critical, job: grove}
            exp_annotations:
              summary: "A client certificate in use expires within a day, or has expired"
              action: "Replace the client certificate that 'grove doctor' names"
      - {eval_time: 13m, alertname: GroveClientCertificateExpires}
      - {eval_time: 13m, alertname: GroveClientCertificateExpiresSoon}
  - name: one cluster had a backup in its first hour, which b does not know; another never had one
    interval: 4m
    input_series:
      - {series: 'grove_last_backup_timestamp_seconds{job="grove", instance="a:9180"}', values: 3600x760}
      - {series: 'grove_last_backup_timestamp_seconds{job="grove", instance="b:9180"}', values: 0x760}
      - {series: 'grove_last_backup_timestamp_seconds{job="trial", instance="c:9180"}', values: 0x760}
    alert_rule_test:
      - {eval_time: 47h, alertname: GroveBackupOld}
      - {eval_time: 47h, alertname: GroveNoBackup}
      - eval_time: 50h
        alertname: GroveBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: grove}
            exp_annotations:
              summary: "The last backup is more than two days old"
              action: "Read the log of the job that saves backups. A backup through a pipe needs 'grove backup confirm'"
      - eval_time: 50h
        alertname: GroveNoBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: trial}
            exp_annotations:
              summary: "The cluster has run for two days without any backup"
              action: "Set up a nightly one, as in 'grove manual backup'"
  - name: one continuous backup stops after two minutes and is forgotten later; another runs, which b does not know
    interval: 1m
    input_series:
      - {series: 'grove_backup_follow_timestamp_seconds{job="grove", instance="a:9180", name="far"}', values: 0 60 120x8 stale}
      - {series: 'grove_backup_follow_timestamp_seconds{job="grove", instance="a:9180", name="near"}', values: 0+60x15}
      - {series: 'grove_backup_follow_timestamp_seconds{job="grove", instance="b:9180", name="near"}', values: 0x15}
    alert_rule_test:
      - {eval_time: 7m, alertname: GroveBackupLags}
      - eval_time: 9m
        alertname: GroveBackupLags
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, name: far}
            exp_annotations:
              summary: "The continuous backup far has stopped or lags by more than five minutes"
              action: "Read the log of 'grove backup follow'. If it has ended on purpose, run 'grove backup forget far'"
      - {eval_time: 12m, alertname: GroveBackupLags}
  - name: a reload fails and is corrected after ten minutes; on b after two
    interval: 1m
    input_series:
      - {series: 'grove_config_last_reload_successful{job="grove", instance="a:9180"}', values: 1 0x9 1x5}
      - {series: 'grove_config_last_reload_successful{job="grove", instance="b:9180"}', values: 1x6 0x1 1x7}
    alert_rule_test:
      - eval_time: 8m
        alertname: GroveReloadFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "a:9180 has refused its new configuration, and may not start again with it"
              action: "Look for 'the reload has failed' in its log, correct the cause, and reload or restart the member"
      - {eval_time: 12m, alertname: GroveReloadFailed}
  - name: the log of a is blocked for five minutes, and the audit log of b drops lines once
    interval: 1m
    input_series:
      - {series: 'grove_log_blocked{job="grove", instance="a:9180", log="server"}', values: 0 1x4 0x15}
      - {series: 'grove_log_dropped_total{job="grove", instance="b:9180", log="audit"}', values: 0 0 7x19}
    alert_rule_test:
      - eval_time: 4m
        alertname: GroveLogLosesLines
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180", log: server}
            exp_annotations:
              summary: "a:9180 cannot write all of its server log"
              action: "Check the program or the disk that takes this log; 'grove doctor' names the cause"
          - exp_labels: {severity: warning, job: grove, instance: "b:9180", log: audit}
            exp_annotations:
              summary: "b:9180 cannot write all of its audit log"
              action: "Check the program or the disk that takes this log; 'grove doctor' names the cause"
      - {eval_time: 15m, alertname: GroveLogLosesLines}
  - name: logins keep failing at one frontend; another has one burst of failures, and a third one failure a minute
    interval: 1m
    input_series:
      - {series: 'grove_login_failures_total{job="grove", instance="a:9180", frontend="zookeeper", mechanism="sasl"}', values: 0+4x20}
      - {series: 'grove_login_failures_total{job="grove", instance="a:9180", frontend="zookeeper", mechanism="digest"}', values: 0+4x20}
      - {series: 'grove_login_failures_total{job="grove", instance="a:9180", frontend="http", mechanism="basic"}', values: 0x12 100x7}
      - {series: 'grove_login_failures_total{job="grove", instance="a:9180", frontend="nats", mechanism="password"}', values: 0+1x20}
    alert_rule_test:
      - eval_time: 16m
        alertname: GroveLoginsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180", frontend: zookeeper}
            exp_annotations:
              summary: "More than five logins a minute fail at the frontend zookeeper of a:9180"
              action: "Look for 'login refused' in its log: it names the user, the address and the reason"
  - name: a has repaired damage when it started, b cannot repair its damage, and c has none
    interval: 1m
    input_series:
      - {series: 'grove_data_damage_total{job="grove", instance="a:9180"}', values: 1x70}
      - {series: 'grove_data_damage_unrepaired{job="grove", instance="a:9180"}', values: 0x20}
      - {series: 'grove_data_damage_unrepaired{job="grove", instance="b:9180"}', values: 1x20}
      - {series: 'grove_data_damage_total{job="grove", instance="c:9180"}', values: 0x70}
    alert_rule_test:
      - eval_time: 10m
        alertname: GroveDamageFound
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "a:9180 has found damage in its data directory within the last hour"
              action: "Check its disk and its memory; 'grove doctor' names the file"
      - {eval_time: 65m, alertname: GroveDamageFound}
      - eval_time: 10m
        alertname: GroveDataDamaged
        exp_alerts:
          - exp_labels: {severity: critical, job: grove, instance: "b:9180"}
            exp_annotations:
              summary: "b:9180 cannot repair the damage in its data directory"
              action: "'grove doctor' names the file. Save a backup, and see 'grove manual integrity'"
  - name: one space is near its quota of bytes, one near that of nodes, and one has no quota
    interval: 1m
    input_series:
      - {series: 'grove_space_nodes{job="grove", instance="a:9180", space="a"}', values: 10x10}
      - {series: 'grove_space_max_nodes{job="grove", instance="a:9180", space="a"}', values: 100x10}
      - {series: 'grove_space_bytes{job="grove", instance="a:9180", space="a"}', values: 95x10}
      - {series: 'grove_space_max_bytes{job="grove", instance="a:9180", space="a"}', values: 100x10}
      - {series: 'grove_space_nodes{job="grove", instance="a:9180", space="b"}', values: 91x10}
      - {series: 'grove_space_max_nodes{job="grove", instance="a:9180", space="b"}', values: 100x10}
      - {series: 'grove_space_bytes{job="grove", instance="a:9180", space="b"}', values: 500x10}
      - {series: 'grove_space_max_bytes{job="grove", instance="a:9180", space="b"}', values: 0x10}
      - {series: 'grove_space_nodes{job="grove", instance="a:9180", space="c"}', values: 500x10}
      - {series: 'grove_space_max_nodes{job="grove", instance="a:9180", space="c"}', values: 0x10}
      - {series: 'grove_space_bytes{job="grove", instance="a:9180", space="c"}', values: 500x10}
      - {series: 'grove_space_max_bytes{job="grove", instance="a:9180", space="c"}', values: 0x10}
    alert_rule_test:
      - eval_time: 6m
        alertname: GroveSpaceNearQuota
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, space: a}
            exp_annotations:
              summary: "The space a uses more than 90 % of its quota"
              action: "See its use with 'grove space show a'. Delete nodes, or raise the quota with 'grove space set'"
          - exp_labels: {severity: warning, job: grove, space: b}
            exp_annotations:
              summary: "The space b uses more than 90 % of its quota"
              action: "See its use with 'grove space show b'. Delete nodes, or raise the quota with 'grove space set'"
  - name: a member lacks CPU time
    interval: 1m
    input_series:
      - {series: 'grove_processor_starved_seconds_total{job="grove", instance="a:9180"}', values: 0+30x15}
      - {series: 'grove_processor_starved_seconds_total{job="grove", instance="b:9180"}', values: 30x15}
    alert_rule_test:
      - eval_time: 12m
        alertname: GroveLacksProcessorTime
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "a:9180 lacks CPU time"
              action: "Raise its CPU limit, or move other work off its machine"
  - name: a member turns new connections away for lack of CPU time
    interval: 1m
    input_series:
      - {series: 'grove_admission_refused_total{job="grove", instance="a:9180"}', values: 0+30x15}
      - {series: 'grove_admission_refused_total{job="grove", instance="b:9180"}', values: 30x15}
    alert_rule_test:
      - eval_time: 12m
        alertname: GroveTurnsClientsAway
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, instance: "a:9180"}
            exp_annotations:
              summary: "a:9180 turns new connections away for lack of CPU time"
              action: "Give it more CPU time, or find the clients that connect again and again"
  - name: NATS consumers need their owners
    interval: 1m
    input_series:
      - {series: 'grove_frontend_nats_consumers_unwell{state="lagging", job="grove", instance="a:9180", account="ann"}', values: 1x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="lagging", job="grove", instance="a:9180", account="well"}', values: 0x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="near_limit", job="grove", instance="a:9180", account="ben"}', values: 1x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="near_limit", job="grove", instance="a:9180", account="well"}', values: 0x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="abandoned", job="grove", instance="a:9180", account="cat"}', values: 1x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="abandoned", job="grove", instance="a:9180", account="well"}', values: 0x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="missed_changes", job="grove", instance="a:9180", account="eve"}', values: 1x4 0x10}
      - {series: 'grove_frontend_nats_consumers_unwell{state="missed_changes", job="grove", instance="a:9180", account="well"}', values: 0x15}
      - {series: 'grove_frontend_nats_consumers_limit_ratio{job="grove", instance="a:9180", account="dan"}', values: 1x15}
      - {series: 'grove_frontend_nats_consumers_limit_ratio{job="grove", instance="a:9180", account="well"}', values: 0.7x15}
      - {series: 'grove_frontend_nats_consumers_max_deliveries{job="grove", instance="a:9180", account="fay"}', values: 10x15}
      - {series: 'grove_frontend_nats_consumers_max_deliveries{job="grove", instance="a:9180", account="well"}', values: 9x15}
      - {series: 'grove_frontend_nats_consumers_unwell{state="no_answer", job="grove", instance="a:9180", account="gus"}', values: 1x15}
      - {series: 'grove_frontend_nats_missing_replicas{job="grove", instance="a:9180", server="n2"}', values: 3x15}
    alert_rule_test:
      - eval_time: 6m
        alertname: GroveNATSChangeKeepsFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: fay}
            exp_annotations:
              summary: "A subscription of fay gets the same change again and again"
              action: "Find it with 'grove nats consumer list'. Correct its program, or run 'grove nats consumer seek NAME --skip'"
      - eval_time: 3m
        alertname: GroveNATSConsumerDoesNotAnswer
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: gus}
            exp_annotations:
              summary: "A JetStream consumer of gus does not answer"
              action: "Find it with 'grove doctor', and start the members that are down"
      - eval_time: 12m
        alertname: GroveNATSReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, server: n2}
            exp_annotations:
              summary: "n2 lacks replicas of JetStream streams or consumers"
              action: "Read the log of that server, and keep the others running until it has them"
      - eval_time: 3m
        alertname: GroveNATSConsumerMissedChanges
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: eve}
            exp_annotations:
              summary: "Grove has dropped changes that a NATS consumer of eve may have needed"
              action: "Find it with 'grove nats consumer list'. Start its program, which must read its nodes again"
      - eval_time: 12m
        alertname: GroveNATSConsumerLags
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: ann}
            exp_annotations:
              summary: "A NATS consumer of ann is more than two minutes behind"
              action: "Find it with 'grove nats consumer list', and check its program"
      - eval_time: 12m
        alertname: GroveNATSConsumerNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: ben}
            exp_annotations:
              summary: "A NATS consumer of ben is about to lose unread messages"
              action: "Find it with 'grove nats consumer list'. Speed up its program, or raise nats.account_max_bytes"
      - eval_time: 12m
        alertname: GroveNATSConsumerAbandoned
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: cat}
            exp_annotations:
              summary: "No client uses a NATS consumer of cat"
              action: "Find it with 'grove nats consumer list'. Start its program, or run 'grove nats consumer remove'"
      - eval_time: 12m
        alertname: GroveNATSConsumerCountHigh
        exp_alerts:
          - exp_labels: {severity: warning, job: grove, account: dan}
            exp_annotations:
              summary: "A stream of dan has 80 % of the NATS consumers that it may have"
              action: "Find unused ones with 'grove nats consumer list', and run 'grove nats consumer remove'"
