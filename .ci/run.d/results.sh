#!/usr/bin/env bash
# The results that .ci/run keeps between runs. A script reads this file in the root of the repository.
#
# PART.result gets a line for each run of a part: "passed COMMIT" or "FAILED COMMIT". PART.tests has the Go tests of its last pass.
results=$(realpath -m "${CI_RESULTS:-$(git rev-parse --git-path ci-results)}")

# current_commit [FLAG]: prints the commit, with the suffix -dirty if `git status FLAG` lists a change.
current_commit() { echo "$(git rev-parse HEAD)$(git status --porcelain "$@" | sed -n '1s/.*/-dirty/p')"; }

# save_result PART RESULT: saves a result for CI_COMMIT, and the tests in CI_PASSED.
save_result() {
  local commit=$CI_COMMIT
  if [ "$2" = passed ]; then
    cp "$CI_PASSED" "$results/$1.tests"
    [ "$(current_commit --untracked-files=no)" = "$commit" ] || commit=${commit%-dirty}-dirty # the source changed during the run
  fi
  echo "$2 $commit" >>"$results/$1.result"
}

# result_of PART: prints the last result and its commit, or "missing". A pass does not replace a failure on the same commit.
result_of() {
  [ -s "$results/$1.result" ] || { echo missing; return; }
  awk '$1 != "passed" { failed[$2] } { commit = $2 } END { print (commit in failed ? "FAILED" : "passed"), commit }' "$results/$1.result"
}

# is_finished PART: reports whether a resumed run leaves a part out. A pass must be in the history of the current commit.
is_finished() {
  local result commit
  read -r result commit <<<"$(result_of "$1")"
  [[ $result != missing && $commit != *-dirty ]] || return 1
  [ "$result" = FAILED ] || git merge-base --is-ancestor "$commit" HEAD 2>/dev/null
}

# report_results PART...: prints the result and the commit of each part, and fails unless all parts have passed.
report_results() {
  local part result commit status=0
  for part; do
    read -r result commit <<<"$(result_of "$part")"
    echo "$result${commit:+ on $commit}: $part"
    [ "$result" = passed ] || status=1
  done
  return "$status"
}
