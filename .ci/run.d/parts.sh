#!/usr/bin/env bash
# The parts of .ci/run. Each is a function, and installs what it needs.

# The longest parts come first, so that no row has to wait long for the other.
short_tier=(race tests manual simulation last-release whole-soak lint short-oracle etcd-oracle builds)
long_tier=(race tests whole-soak-long etcd upgrade etcd-suite etcd-robust kubernetes suites applications fuzz long-race long-tests measurements install oracle migration
  lint console guests simulation planted manual nats-stories subscribers arm64 clients keeper nats frontends soak model builds powercut registry)
export short_tier long_tier

# once COMMAND...: runs a command that gets no second attempt.
once() { .ci/step 3600 "$@"; }

# repeatable COMMAND...: runs a command that downloads its tools, and once more if it only hangs.
repeatable() { .ci/step --repeat 1800 "$@"; }

need_java() { once .ci/packages default-jdk-headless maven zookeeper; }

part_tests() {
  once .ci/packages nats-server redis-tools strace python3-kazoo python3-pytest python3-pytest-timeout
  once grep -qx '    go test \./\.\.\.' README.md
  once .ci/gotest -count=1 -vet=off -timeout 20m ./... # the part lint runs vet
  once env -C examples/benchmark ../../.ci/gotest -count=1 .
  once /usr/bin/python3 -B -m unittest discover .ci/run.d
}

part_nats-stories() { once env GROVE_LONG=1 .ci/gotest -count=1 -timeout 20m -run TestStreamSurvives ./adapters/nats; }

part_long-tests() {
  once env GROVE_LONG=1 .ci/gotest -count=1 -timeout 30m ./core/admit ./core/replica
  once env GROVE_LONG=1 .ci/gotest -count=1 -timeout 30m -run TestSoak/ConsumersMissNothingUnderLoad ./cmd/internal/checks/faults
}

part_race() {
  once .ci/packages nats-server
  .ci/step 5100 .ci/race
}

part_long-race() { once .ci/race ./cmd/internal/checks/{faults,httplocks,roundtrip,validators}; }

part_lint() {
  once sh -c '! gofmt -l . | grep .'
  once go vet ./...
  once go vet -tags planted,powercut ./core/coretest ./core/internal/planted ./core/replica/disk ./cmd/internal/checks/faults
  once go vet -tags guests,oracle,registry,upgrade ./sdk/guest ./cmd/internal/rules/modulefile ./adapters/zookeeper/oracle ./cmd/internal/data/migration ./cmd/internal/checks/upgrade
  once go -C examples/benchmark vet .
  repeatable .ci/lint
}

part_builds() {
  once env GOOS=windows go build -o /dev/null ./cmd/grove
  once .ci/licences
  once .ci/packages prometheus
  once env -C examples/monitoring promtool check config prometheus.yaml
  once env -C examples/monitoring promtool test rules alerts_test.yaml
  once cmp examples/monitoring/alerts.yaml examples/kubernetes/alerts.yaml # examples/kubernetes/generate copies it
}

part_short-oracle() {
  need_java
  once .ci/gotest -tags oracle -count=1 -timeout 20m -parallel 4 ./adapters/zookeeper/oracle -seeds 4
}

part_etcd-oracle() {
  once go -C .ci/etcd.d/robust build -ldflags -s -o "$CI_BIN/etcd" go.etcd.io/etcd/server/v3
  once go -C .ci/etcd.d/robust build -ldflags -s -o "$CI_BIN/oracle" ./oracle
  once env PATH="$CI_BIN:$PATH" GROVE="$CI_BIN/grove" MEMBERS=1 SEEDS=2 .ci/etcd.d/oracle
}

part_oracle() {
  need_java
  once .ci/gotest -tags oracle -count=1 -timeout 20m -parallel 4 ./adapters/zookeeper/oracle ./cmd/internal/data/migration
}

part_migration() {
  need_java
  once .ci/packages python3-kazoo python3-pure-sasl
  once .ci/migration
  once .ci/migration secured
  once .ci/migration failures
}

part_suites() {
  need_java
  once .ci/suites
  once .ci/suites-curator
}

part_clients() {
  need_java
  once .ci/packages python3-kazoo python3-pure-sasl
  once .ci/with-server .ci/clients
  once .ci/with-server .ci/recipes
  once .ci/with-server .ci/scenarios
  once .ci/spaces
}

part_arm64() {
  once .ci/packages qemu-user
  once env CGO_ENABLED=0 GOARCH=arm64 .ci/gotest -exec qemu-aarch64 -run 'Remainder|SameBehaviour' ./wasm ./wasm/fuel
}

part_whole-soak() {
  once "$CI_BIN/grove" soak --whole --duration 1ms --every 500ms --writers 2 --seed "$RANDOM" \
    --faults kill,new-account,new-space,new-member-ca,no-dns,clock-ahead@leader,delete-lease,restore-twice
}

part_whole-soak-long() {
  once .ci/packages strace
  once "$CI_BIN/grove" soak --whole --duration 5m --every 1s --seed "$RANDOM"
  once "$CI_BIN/grove" soak --whole --duration 1ms --every 500ms --writers 2 --memory-limit 512MiB --faults delete-lease
  once .ci/gotest -tags planted -count=1 -timeout 30m -run TestWholeSoak ./cmd/internal/checks/faults
}

part_applications() { once .ci/applications; }
part_console() { repeatable .ci/console; }
part_etcd() { once .ci/etcd judges; }
part_etcd-robust() { once .ci/etcd-robust; }
part_etcd-suite() { once .ci/etcd-suite; }
part_frontends() { repeatable .ci/frontends; }
part_fuzz() { once .ci/fuzz; }
part_guests() { once .ci/guests; }
part_install() { repeatable .ci/install; }
part_keeper() { once .ci/keeper; }
part_kubernetes() { once .ci/kubernetes; }
part_last-release() { once .ci/upgrade last; }
part_manual() { once .ci/manual; }
part_measurements() { once .ci/manual .ci/manual.d/measurements.md; }
part_model() { once .ci/model; }
part_nats() { once .ci/nats; }
part_planted() { once .ci/gotest -count=1 -timeout 25m -tags planted -run '^Test(Planted|Story|Patched)BugsAreFound$' -v ./core/coretest; }
part_powercut() { once .ci/powercut; }
part_registry() {
  once .ci/packages docker-registry
  once .ci/gotest -tags registry -count=1 -run TestRealRegistry ./cmd/internal/rules/modulefile
}
part_simulation() { once .ci/simulation; }
part_soak() { once .ci/soak; }
part_subscribers() { once .ci/subscribers; }
part_upgrade() { once .ci/upgrade; }
