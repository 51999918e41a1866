#!/usr/bin/env bash
# Tests the module with the rules directory and with faulty policies: test.sh GROVE MODULE
set -euo pipefail
[ "$#" = 2 ] || { echo 'usage: test.sh GROVE MODULE' >&2; exit 2; }
grove=$1 module=$2 status=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$(dirname "$0")"/rules/* "$work/"
cp "$module" "$work/rego.wasm"
"$grove" validator test -f "$work" || status=1

echo 'cases: [{create: /a, data: {}, expect: admit}]' >"$work/write.yaml"
[[ $("$grove" validator test "$module" "$work/write.yaml" 2>&1) == *'the module needs settings'* ]] ||
  { echo 'FAILED: a rule without a policy loads' && status=1; }
# fails MESSAGE LINE...: the policy with these lines after its package must not admit the write, and must say why.
fails() {
  local output
  printf '%s\n' 'package main' "${@:2}" >"$work/policy.rego"
  if output=$("$grove" validator test "$module" --settings "$work/policy.rego" "$work/write.yaml" 2>&1) ||
    [[ $output != *"$1"* ]]; then
    echo "FAILED: expected '$1', got: $output"
    status=1
  fi
}
fails 'line 4: ' 'deny contains "a" if {' 'input.a' 'input.b == )' '}'
fails 'line 3: ' 'deny["a"] { input.a }' 'deny["b"] { input.b == ) }'
fails 'line 3: ' 'deny contains msg if { input.a; msg := "a" }' 'warn["b"] { input.b }'
fails 'line 2: ' 'deny contains "a" if { input.a; misspelled > 1 }'
fails 'line 2: expecting' 'deny[msg] {' 'input.a ==' '}'
fails 'line 2: string interpolation is not supported' 'deny contains $"{input.a} is wrong" if input.a'
# shellcheck disable=SC2016 # the dollar sign is Rego's
fails 'line 3: string interpolation is not supported' 'deny contains msg if {' 'msg := $`{input.a}`' '}'
# shellcheck disable=SC2016
fails 'line 2: invalid character' 'deny contains "a" if $a'
fails 'the port is <undefined>' 'deny contains "a" if { print("the port is", input.port); not input.port }'
fails 'no rule named deny' 'default allow := false'
fails 'line 2: the function http.send' 'deny contains "a" if { input.a; http.send({}) }'
fails 'line 3: the policy does not define data.ports' 'import data.ports' 'deny contains "a" if input.port in ports'
fails 'line 2: the rule needs --reads old' 'deny contains "a" if grove.old().locked'
fails 'line 2: the rule needs --reads tree' 'deny contains "a" if grove.existsAfter("/freeze")'
fails 'line 2: grove.get does not say which state it reads: write grove.getAfter' 'deny contains "a" if grove.get("/freeze")'
fails 'line 2: the pattern (a is invalid' 'deny contains "a" if regex.match("(a", input.a)'
fails 'line 2: the pattern (.{1000}){1000} is too large' 'deny contains "a" if regex.match("(.{1000}){1000}", input.a)'
fails 'the policy failed: line 7: ' 'deny contains "a" if {' 'not startswith(' 'input.a, "b")' '}' '' 'deny contains "b" if grove.old()'

# A rule file names a directory, and messages name the file and its own line.
mkdir -p "$work/pack/policies/lib"
cp "$module" "$work/pack/rego.wasm"
echo '{paths: [/a], module: rego.wasm, settings: policies}' >"$work/pack/a.rule.yaml"
printf '%s\n' 'package lib' 'team := "shop"' >"$work/pack/policies/lib/team.rego"
printf '%s\n' 'package main' 'violation contains "a" if input.review.object.team != data.lib.team' >"$work/pack/policies/main.rego"
if ! output=$("$grove" validator test -f "$work/pack" 2>&1) ||
  [[ $output != *'a.rule.yaml: main.rego: line 2: only Gatekeeper has input.review'* ]]; then
  echo "FAILED: expected a warning about Gatekeeper, got: $output"
  status=1
fi

# with_file NAME TEXT MESSAGE: with this file among the policies, the test must print the message.
with_file() {
  echo "$2" >"$work/pack/policies/$1"
  output=$("$grove" validator test -f "$work/pack" 2>&1) || true
  [[ $output == *"$3"* ]] || { echo "FAILED: expected '$3', got: $output" && status=1; }
  rm "$work/pack/policies/$1"
}
echo '{"max": 1}' >"$work/pack/policies/data.json"
with_file lib/ports.yaml 'ports: [22]' 'Grove does not load lib/ports.yaml: write data in data.yaml'
with_file lib/data.yaml 'team: bank' 'lib/team.rego: line 2: a data file also defines data.lib.team'
with_file data.yaml 'max: 2' 'data.yaml: another data file has a different value'
with_file lib/data.yaml '# max: 3' 'lib/data.yaml: the file has no data'
with_file data.yaml $'quoted: "no"\nallow: no' 'data.yaml: line 2: a word such as yes or off is a string'
with_file data.yaml '[1]' 'data.yaml: the data must be an object'
with_file data.yaml 'a: b: c' 'data.yaml: mapping values are not allowed in this context at line 1'
exit $status
