package document

import "bytes"

// maxCandidate limits the bytes of a scalar that is checked for ambiguity.
const maxCandidate = 64

// endsWord marks the bytes that can stand next to a plain scalar of one word.
var endsWord = [256]bool{' ': true, '\t': true, '\r': true, '\n': true, ',': true, '[': true, ']': true, '{': true, '}': true}

// mayBeAmbiguous reports whether YAML has a merge key, or a word that may be an ambiguous scalar. It allocates nothing.
func mayBeAmbiguous(data []byte) bool {
	data = withoutBOM(data)
	canBegin := true // a scalar can begin at the next word, which is not so within a sentence
	for i := 0; i < len(data); {
		if endsWord[data[i]] {
			canBegin = canBegin || data[i] != ' ' && data[i] != '\t'
			i++
			continue
		}
		start := i
		for i < len(data) && !endsWord[data[i]] {
			i++
			if data[i-1] == ':' && i > 1 && (data[i-2] == '"' || data[i-2] == '\'') { // as in {"tls":off}
				break
			}
		}
		word, isKey := bytes.CutSuffix(data[start:i], []byte(":"))
		if canBegin && (!isKey && isCandidate(word) || string(word) == "<<") {
			return true
		}
		canBegin = isKey || word[0] == '-' || word[0] == '?' || word[0] == '&'
	}
	return false
}

// isCandidate reports whether a word is a boolean of YAML 1.1, or may be a number that is no plain decimal.
func isCandidate(word []byte) bool {
	if len(word) == 0 || len(word) > maxCandidate {
		return false
	}
	if word[0] > '9' {
		return len(word) <= len("yes") && booleans11[string(word)] != nil
	}
	digits := bytes.TrimLeft(word, "+-")
	if len(digits) < 2 || digits[0] != '.' && (digits[0] < '0' || digits[0] > '9') {
		return false
	}
	if digits[0] == '0' && bytes.ContainsAny(digits[1:2], "xXoObB") {
		return true
	}
	dots := bytes.Count(digits, []byte("."))
	return dots <= 1 && len(bytes.TrimLeft(digits, "0123456789._:eE+-")) == 0 &&
		(digits[0] == '0' && dots == 0 || bytes.ContainsAny(digits, "_:eE"))
}
