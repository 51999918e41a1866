#!/usr/bin/env bash
# Tests the module that build.sh has built: test.sh GROVE MODULE
set -euo pipefail
grove=$(realpath "$(command -v "$1")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$(dirname "$0")"/{rules,testdata/*} "$work"
cp "$2" "$work/rules/javascript" # this file wins over an installed engine
cd "$work"

# passes CASES [FLAG...]
passes() { "$grove" validator test rules/javascript "$@"; }

# does_not_load SCRIPT MESSAGE
does_not_load() {
  printf '%b' "$1" >bad.js
  if passes results.yaml --settings bad.js >out 2>&1 || ! grep -qF "$2" out; then
    echo "FAILED: $1: expected '$2', got: $(cat out)" >&2
    exit 1
  fi
}

# repeat COUNT TEXT
repeat() { awk -v count="$1" -v text="$2" 'BEGIN { while (count--) printf "%s", text }'; }

"$grove" validator test -f rules
passes results.yaml --settings probe.js
passes reads.yaml --settings probe.js

# A byte order mark and CRLF change no line number, whether the command line or the module reads them.
sed '1s/^/\xef\xbb\xbf/; s/$/\r/' probe.js >windows.js
passes results.yaml --settings windows.js
cat >inline.yaml <<'END'
rule: {settings: "\uFEFFexport function validate() {\r\n\r\n  throw new Error('no');\r\n}"}
cases: [{create: /a, expect: deny, reason: "line 3: Error: no"}]
END
passes inline.yaml

# A comment or a string may name grove.get.
echo 'export const validate = () => "grove.children()".length > 0; // grove.get()' >mention.js
echo 'cases: [{create: /a, expect: admit}]' >mention.yaml
passes mention.yaml --settings mention.js

# Each write to /s/state keeps 4 MiB. Large writes between them make the module replace its buffer.
cat >large.yaml <<END
rule: {space: /s}
cases:
$(repeat 50 '- {create: /s/state, expect: admit}\n')
- {create: /s/json, data: '$(repeat 100000 '[')', expect: deny, reason: RangeError}
- {create: /s/json, data: '[$(repeat 25000 '{"name":"host.example.com","weight":100},')0]', expect: deny, reason: 25001 items}
- {create: /s/json, data: '[$(repeat 500000 '0,')0]', expect: deny, reason: 500001 items}
$(repeat 50 '- {create: /s/state, expect: admit}\n')
END
passes large.yaml --settings probe.js >out || { cat out && exit 1; }
tail -n 1 out

[[ $(passes results.yaml 2>&1) == *'the module needs settings'* ]] || { echo 'FAILED: a rule without a script loads' >&2 && exit 1; }

does_not_load 'export function validate() {\n  return 1 +;\n}' 'settings refused: line 2: SyntaxError'
does_not_load 'export const validate = () => true;\nawait 1;\nmissing();' 'settings refused: line 3: ReferenceError'
does_not_load 'function validate() { return true }' 'must export a function named validate'
does_not_load 'import * as z from "zod";' "cannot import 'zod'"
does_not_load 'grove.getBefore("/a");' 'work only during validate'
does_not_load '// grove.get\nexport function validate() {\n  return !grove.get("/a");\n}' 'line 3: grove.get and grove.children do not say'
# shellcheck disable=SC2016 # the dollar sign is JavaScript's
does_not_load 'export const validate = () => `${grove.children("/a")}`;' 'line 1: grove.get and grove.children do not say'
does_not_load 'for (;;);' 'settings: fuel exhausted'
echo 'ok javascript'
