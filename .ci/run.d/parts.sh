#!/usr/bin/env bash
# The parts of .ci/run. Each is a function, and installs what it needs.

short_tier=(tests lint simulation last-release race whole-soak memory)
# Two of these run at a time. The longest come first, so that no row has to wait long for the other.
mostly_waiting=(etcd kubernetes suites install oracle migration console nats-stories subscribers clients keeper nats java mirrors frontends powercut registry)
long_tier=(tests long-lint builds scripts slow long-simulation planted long-race-{adapters,cmd,core,sdk} long-tests whole-soak-long crowd-soak
  long-memory soak upgrade manual released-manual etcd-suite etcd-robust applications fuzz measurements guests buckets production arm64 model "${mostly_waiting[@]}")
export short_tier long_tier mostly_waiting

# once COMMAND...: runs a command that gets no second attempt.
once() { .ci/step 3600 "$@"; }

# repeatable COMMAND...: runs a command that downloads its tools, and once more if it only hangs.
repeatable() { .ci/step --repeat 1800 "$@"; }

need_java() { once .ci/packages default-jdk-headless maven zookeeper; }

part_tests() {
  once .ci/packages iproute2
  once grep -qx '    go test \./\.\.\.' README.md
  once .ci/gotest -count=1 -vet=off -timeout 20m -exec "'$PWD/.ci/isolated'" ./... # the part lint runs vet
}

part_scripts() {
  once env -C examples/benchmark ../../.ci/gotest -count=1 .
  once .ci/packages python3-kazoo python3-pytest python3-pytest-timeout
  once /usr/bin/python3 -B -m unittest discover .ci/run.d
}

part_nats-stories() { once env GROVE_LONG=1 .ci/gotest -tags slow -count=1 -timeout 20m -run TestStreamSurvives ./adapters/nats; }

part_long-tests() {
  once env GROVE_LONG=1 .ci/gotest -tags slow -count=1 -timeout 30m ./core/admit ./core/replica
  once env GROVE_LONG=1 GROVE="$CI_BIN/grove" .ci/gotest -tags slow -count=1 -timeout 30m \
    -run TestSoak/ConsumersMissNothingUnderLoad ./cmd/internal/checks/faults
}

part_race() { once .ci/race; }

# long_race DIRECTORY...: on two busy cores, all directories together take almost two hours.
long_race() {
  once .ci/packages nats-server
  .ci/step 5400 .ci/race all "$@"
}

part_long-race-adapters() { long_race adapters; }
part_long-race-cmd() { long_race cmd; }
part_long-race-core() { long_race core; }
part_long-race-sdk() { long_race sdk plugins; }

# part_lint [all]: passes its argument to .ci/lint.
# shellcheck disable=SC2120
part_lint() {
  once sh -c '! gofmt -l . | grep .'
  once go vet -tags slow,guests,oracle,peers,registry,sizes,spaces,upgrade ./...
  repeatable .ci/lint "$@"
}

part_long-lint() {
  part_lint all
  once go vet -tags slow,planted,powercut ./core/coretest ./core/coretest/planted ./core/replica/disk ./cmd/internal/checks/faults
  once go -C examples/benchmark vet .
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
  once .ci/packages python3-kazoo python3-pure-sasl python3-yaml
  once .ci/with-server .ci/clients
  once .ci/with-server .ci/recipes
  once .ci/with-server .ci/scenarios
  once .ci/spaces
  repeatable .ci/older-etcd-clients
}

part_arm64() {
  once .ci/packages qemu-user
  once env CGO_ENABLED=0 GOARCH=arm64 .ci/gotest -tags slow -exec qemu-aarch64 -run 'Remainder|SameBehaviour' ./wasm ./wasm/fuel
}

part_whole-soak() {
  once "$CI_BIN/grove" soak --whole --duration 1ms --every 500ms --writers 2 --seed 1 \
    --faults kill,new-account,new-space,new-member-ca,no-dns,clock-ahead@leader,delete-lease,restore-twice
}

part_whole-soak-long() {
  once .ci/packages strace
  once .ci/mirrors.d/soak planted
  once "$CI_BIN/grove" soak --whole --duration 1ms --every 500ms --writers 2 --memory-limit 512MiB --faults delete-lease
  once .ci/gotest -tags slow,planted -count=1 -timeout 30m -run TestWholeSoak ./cmd/internal/checks/faults
  once .ci/mirrors.d/soak --duration 5m --every 1s --seed "$RANDOM" # the longest step comes last
}

part_crowd-soak() {
  local soak=("$CI_BIN/grove" soak --whole --duration 1ms --every 8s --writers 2 --memory-limit 512MiB --seed "$RANDOM")
  once "${soak[@]}" --crowd 2000 --write-rate 500 --processors 0.5 --faults kill@leader,kill@follower,stop@leader,new-key
  once "${soak[@]}" --crowd 1000 --write-rate 1000 --gomaxprocs 1 --faults kill@leader,stop@leader,new-key
  once "${soak[@]}" --crowd 1000 --write-rate 1000 --gomaxprocs 32 --faults kill@leader,stop@leader,new-key
}

# large_requests FLAG...: passes its arguments to the property test of memory.
large_requests() {
  once .ci/packages iproute2
  once env GROVE="$CI_BIN/grove" .ci/gotest -tags slow -count=1 -vet=off -timeout 50m -exec "'$PWD/.ci/isolated'" \
    -run TestRequestsStayWithinTheMemory ./cmd/internal/checks/owners "$@"
}

part_memory() { large_requests; }
part_long-memory() { large_requests -v -cgroup -seed 25 -seeds 6; }

part_applications() { once .ci/applications; }
part_console() { repeatable .ci/console; }
part_etcd() { .ci/step 7200 .ci/etcd judges; } # with an empty cache, and beside another part, it takes an hour
part_etcd-robust() { once .ci/etcd-robust; }
part_etcd-suite() { once .ci/etcd-suite; }
part_frontends() { repeatable .ci/frontends; }
part_fuzz() { once .ci/fuzz; }
part_guests() { once .ci/guests; }
part_install() { repeatable .ci/install; }
part_java() { once .ci/java; }
part_keeper() { once .ci/keeper; }
part_kubernetes() { .ci/step 7200 .ci/kubernetes; } # as long as its node lives
part_last-release() { once .ci/upgrade quick; }
part_long-simulation() { once .ci/simulation; }
part_manual() { once .ci/manual; }
part_measurements() { once .ci/manual .ci/manual.d/measurements.md; }
part_model() { once .ci/model; }
part_buckets() {
  once .ci/buckets
  once .ci/buckets benchmark
}
part_mirrors() { once .ci/mirrors; }
part_nats() { once .ci/nats; }
part_planted() { once .ci/gotest -count=1 -timeout 25m -tags slow,planted -run '^Test(Planted|Story|Patched|Overlap)BugsAreFound$' -v ./core/coretest; }
part_powercut() { once .ci/powercut; }
part_production() { once .ci/production; }
part_registry() {
  once .ci/packages docker-registry
  once .ci/gotest -tags registry -count=1 -run TestRealRegistry ./cmd/internal/rules/modulefile
}
part_released-manual() { once .ci/released-manual; }
part_simulation() { once .ci/simulation 30; }
part_slow() { once .ci/slow; }
part_soak() { once .ci/soak; }
part_subscribers() { once .ci/subscribers; }
part_upgrade() { once .ci/upgrade; }
