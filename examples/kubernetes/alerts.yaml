# Alert rules for Prometheus: what is wrong, and what to do. 'grove manual monitoring' shows how to use them.
groups:
  - name: grove
    rules:
      - alert: GroveServerDown
        expr: up{job="grove"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not run, or its admin port cannot be reached"
          action: "Read its log, and start it again"
      - alert: GroveNoLeader
        expr: sum by (job) (grove_leading) == 0 or max by (job) (up{job="grove"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No member that Prometheus reaches is the leader: the cluster may accept no writes"
          action: "Run 'grove status' from where the clients are. Start the members that are down, and repair the network to those that are unreachable"
      - alert: GroveNotServing
        expr: grove_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs, and serves no clients"
          action: "Run 'grove status'. It prints the reason, and whether the other members serve"
      - alert: GroveTrouble
        expr: max_over_time(grove_trouble[5m]) == 1 # also a short one, because it has closed the connections of clients
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped serving clients in the last five minutes: {{ $labels.state }}"
          action: "This state concerns only that member. Check the cluster with 'grove doctor', and see 'grove manual troubleshooting'"
      - alert: GroveMemberMissing
        expr: max by (job) (synced_followers) < max by (job) (quorum_size) - 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member does not follow the leader: the next failure may stop the cluster"
          action: "Find it with 'grove status'. Start it, or repair the network to it. If its disk is lost, see 'grove manual cluster'"
      - alert: GroveMemberBehind
        expr: max by (job) (grove_zxid) - min by (job) (grove_zxid) > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member does not catch up with the others"
          action: "Find it with 'grove member list', and compare its disk and its network with those of the others"
      - alert: GroveElections
        expr: changes(grove_term[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has had more than three leaders in an hour"
          action: "Look for a slow disk (alert GroveSlowDisk), a slow network, or too little CPU time"
      - alert: GroveSlowDisk
        expr: rate(fsynctime_sum[5m]) / rate(fsynctime_count[5m]) > 50
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} needs more than 50 ms for each sync of the log"
          action: "Move the data directory to a dedicated or faster disk. Look for other programs that write to that disk"
      - alert: GroveDataDamaged
        expr: grove_data_damage_unrepaired > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair the damage in its data directory"
          action: "'grove doctor' names the file. Save a backup, and see 'grove manual integrity'"
      - alert: GroveDamageFound
        # A server that repairs its folder when it starts has a count from its first scrape on.
        expr: grove_data_damage_total > 0 unless grove_data_damage_total == grove_data_damage_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damage in its data directory within the last hour"
          action: "Check its disk and its memory; 'grove doctor' names the file"
      - alert: GroveSlowWrites
        expr: rate(updatelatency_sum[5m]) / rate(updatelatency_count[5m]) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes through {{ $labels.instance }} take more than 100 ms"
          action: "Look at the syncs of the log (fsynctime), at validators ('grove validator status') and at the CPU time"
      - alert: GroveLittleMemory
        expr: grove_memory_data_bytes / (grove_memory_capacity_bytes > 0) >= 0.8 unless grove_memory_full == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data of {{ $labels.instance }} takes more than 80 % of the memory that it may take"
          action: "Delete nodes, or give more memory to the member that 'grove doctor' names"
      - alert: GroveMemoryFull
        expr: grove_memory_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts only deletes, for lack of memory"
          action: "Delete nodes, or give more memory to the member that 'grove doctor' names"
      - alert: GroveDiskLow
        expr: grove_disk_free_bytes < 2 * grove_disk_min_free_bytes unless grove_disk_free_bytes < grove_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than twice data.min_free left"
          action: "Free space on the disk of the data directory, or delete nodes"
      - alert: GroveDiskFills
        expr: predict_linear(grove_disk_free_bytes[6h], 24 * 3600) < grove_disk_min_free_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "At this rate the disk of {{ $labels.instance }} is full within a day"
          action: "Find out what grows on the disk of the data directory, and free space"
      - alert: GroveDiskFull
        expr: grove_disk_free_bytes < grove_disk_min_free_bytes
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full: it pauses, or the cluster accepts only deletes"
          action: "Free space on the disk of the data directory, or delete nodes"
      - alert: GroveCertificateEnds
        expr: (grove_certificate_expiry_timestamp_seconds - time()) / 86400 < 30 >= 7
        labels: {severity: warning}
        annotations:
          summary: "A certificate in {{ $labels.setting }} of {{ $labels.instance }} ends within 30 days"
          action: "Renew the certificate that 'grove doctor' names"
      - alert: GroveCertificateEndsSoon
        expr: (grove_certificate_expiry_timestamp_seconds - time()) / 86400 < 7
        labels: {severity: critical}
        annotations:
          summary: "A certificate in {{ $labels.setting }} of {{ $labels.instance }} ends within 7 days, or has ended"
          action: "Renew the certificate that 'grove doctor' names"
      - alert: GroveClientCertificateExpires
        expr: min by (job) (grove_client_certificate_expiry_timestamp_seconds > 0) - time() >= 86400
        labels: {severity: warning}
        annotations:
          summary: "A client certificate in use is about to expire"
          action: "Replace the client certificate that 'grove doctor' names"
      - alert: GroveClientCertificateExpiresSoon
        expr: min by (job) (grove_client_certificate_expiry_timestamp_seconds > 0) - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "A client certificate in use expires within a day, or has expired"
          action: "Replace the client certificate that 'grove doctor' names"
      - alert: GroveTokenExpires
        expr: min by (job) (grove_token_expiry_timestamp_seconds > 0) - time() >= 86400
        labels: {severity: warning}
        annotations:
          summary: "A long-lived token in use is about to expire"
          action: "Replace the token that 'grove doctor' names"
      - alert: GroveTokenExpiresSoon
        expr: min by (job) (grove_token_expiry_timestamp_seconds > 0) - time() < 86400
        labels: {severity: critical}
        annotations:
          summary: "A long-lived token in use expires within a day"
          action: "Replace the token that 'grove doctor' names"
      - alert: GroveBackupOld
        expr: time() - (max by (job) (grove_last_backup_timestamp_seconds) > 0) > 48 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup is more than two days old"
          action: "Read the log of the job that saves backups. A backup through a pipe needs 'grove backup confirm'"
      - alert: GroveBackupLags
        expr: abs(time() - max by (job, name) (grove_backup_follow_timestamp_seconds)) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup {{ $labels.name }} has stopped or lags by more than five minutes"
          action: "Read the log of 'grove backup follow'. If it has ended on purpose, run 'grove backup forget {{ $labels.name }}'"
      - alert: GroveNoBackup
        expr: max by (job) (grove_last_backup_timestamp_seconds) == 0
        for: 48h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has run for two days without any backup"
          action: "Set up a nightly one, as in 'grove manual backup'"
      - alert: GroveReloadFailed
        expr: grove_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused its new configuration, and may not start again with it"
          action: "Look for 'the reload has failed' in its log, correct the cause, and reload or restart the member"
      - alert: GroveLogLosesLines
        expr: grove_log_blocked == 1 or increase(grove_log_dropped_total[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write all of its {{ $labels.log }} log"
          action: "Check the program or the disk that takes this log; 'grove doctor' names the cause"
      - alert: GroveLoginsFail
        expr: sum by (job, instance, frontend) (rate(grove_login_failures_total[5m])) * 60 > 5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than five logins a minute fail at the frontend {{ $labels.frontend }} of {{ $labels.instance }}"
          action: "Look for 'login refused' in its log: it names the user, the address and the reason"
      - alert: GroveClientsRefused
        expr: rate(connection_rejected[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections because of a limit"
          action: "The log names the limit and the address of the client: raise the limit, or find out why the client leaks connections"
      - alert: GroveLacksProcessorTime
        expr: rate(grove_processor_starved_seconds_total[5m]) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks CPU time"
          action: "Raise its CPU limit, or move other work off its machine"
      - alert: GroveTurnsClientsAway
        expr: rate(grove_admission_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} turns new connections away for lack of CPU time"
          action: "Give it more CPU time, or find the clients that connect again and again"
      - alert: GroveFileDescriptors
        expr: open_file_descriptor_count / max_file_descriptor_count > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its file descriptors"
          action: "Raise its limit of open files, or find the clients that leak connections"
      - alert: GroveSessionsExpire
        expr: max by (job) (rate(stale_sessions_expired[5m])) > 1 # every server counts all of them
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "More than one session expires in a second"
          action: "Look for 'session expired' in the log of the leader: it names the clients. Check their pauses and their network"
      - alert: GroveFrontendDown
        expr: grove_plugin_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The frontend {{ $labels.plugin }} of {{ $labels.instance }} does not run"
          action: "Read its last error with 'grove doctor'"
      - alert: GroveFrontendCrashLoop
        expr: grove_plugin_crash_loop == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The frontend {{ $labels.plugin }} of {{ $labels.instance }} crashes again and again"
          action: "Read its last error with 'grove doctor'"
      - alert: GroveNATSNotPublishing
        expr: max by (job) (grove_plugin_up{plugin="nats"}) == 0 # a member that stands by is up only while changes are published
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member publishes changes to NATS"
          action: "Read the reason with 'grove doctor' or 'grove nats status'"
      - alert: GroveNATSCopyBehind
        expr: grove_plugin_warning{plugin="nats"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds that a copy of the NATS stream, or the bucket, is behind or was damaged"
          action: "Find it with 'grove nats status', and read the log of that server"
      - alert: GroveNATSConsumerLags
        expr: max by (job, account) (grove_frontend_nats_consumers_unwell{state="lagging"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A NATS consumer of {{ $labels.account }} is more than two minutes behind"
          action: "Find it with 'grove nats consumer list', and check its program"
      - alert: GroveNATSConsumerNearLimit
        expr: max by (job, account) (grove_frontend_nats_consumers_unwell{state="near_limit"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A NATS consumer of {{ $labels.account }} is about to lose unread messages"
          action: "Find it with 'grove nats consumer list'. Speed up its program, or raise nats.account_max_bytes"
      - alert: GroveNATSConsumerMissedChanges
        expr: max by (job, account) (grove_frontend_nats_consumers_unwell{state="missed_changes"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Grove has dropped changes that a NATS consumer of {{ $labels.account }} may have needed"
          action: "Find it with 'grove nats consumer list'. Start its program, which must read its nodes again"
      - alert: GroveNATSConsumerAbandoned
        expr: max by (job, account) (grove_frontend_nats_consumers_unwell{state="abandoned"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No client uses a NATS consumer of {{ $labels.account }}"
          action: "Find it with 'grove nats consumer list'. Start its program, or run 'grove nats consumer remove'"
      - alert: GroveNATSChangeKeepsFailing
        expr: max by (job, account) (grove_frontend_nats_consumers_max_deliveries) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A subscription of {{ $labels.account }} gets the same change again and again"
          action: "Find it with 'grove nats consumer list'. Correct its program, or run 'grove nats consumer seek NAME --skip'"
      - alert: GroveNATSConsumerDoesNotAnswer
        expr: max by (job, account) (grove_frontend_nats_consumers_unwell{state="no_answer"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A JetStream consumer of {{ $labels.account }} does not answer"
          action: "Find it with 'grove doctor', and start the members that are down"
      - alert: GroveNATSReplicasMissing
        expr: max by (job, server) (grove_frontend_nats_missing_replicas) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} lacks replicas of JetStream streams or consumers"
          action: "Read the log of that server, and keep the others running until it has them"
      - alert: GroveNATSConsumerCountHigh
        expr: max by (job, account) (grove_frontend_nats_consumers_limit_ratio) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A stream of {{ $labels.account }} has 80 % of the NATS consumers that it may have"
          action: "Find unused ones with 'grove nats consumer list', and run 'grove nats consumer remove'"
      - alert: GroveFrontendLate
        expr: grove_plugin_feed_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Subscribers of {{ $labels.plugin }} get changes more than a minute late"
          action: "Check whether NATS can be reached, and has room for its stream: 'grove nats status'"
      - alert: GroveValidatorFails
        expr: grove_validator_ready == 0 or grove_validator_quarantined == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The validator {{ $labels.validator }} does not load, or keeps failing: its setting on_error decides"
          action: "Read the reason with 'grove validator status {{ $labels.validator }}', and install a module that works"
      - alert: GroveSpaceNearQuota
        expr: max by (job, space) (grove_space_nodes / (grove_space_max_nodes > 0)) > 0.9 or max by (job, space) (grove_space_bytes / (grove_space_max_bytes > 0)) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The space {{ $labels.space }} uses more than 90 % of its quota"
          action: "See its use with 'grove space show {{ $labels.space }}'. Delete nodes, or raise the quota with 'grove space set'"
