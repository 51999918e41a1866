package x500

import (
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// keywords has the short names that RFC 2253 gives to types of attributes.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one part of a name. encoding/asn1 decodes a type as a SET if its name ends with SET.
type attributeSET []attribute

// Name formats a name in DER as Java's X500Principal.getName does: by RFC 2253, the last part first, and with "=" and "#"
// escaped too. The standard library's pkix.Name escapes less and has other keywords. Name returns "" if der is not a name.
func Name(der []byte) string {
	var parts []attributeSET
	if _, err := asn1.Unmarshal(der, &parts); err != nil {
		return ""
	}
	texts := make([]string, 0, len(parts))
	for _, part := range slices.Backward(parts) {
		attributes := make([]string, len(part))
		for i := range part {
			attributes[i] = part[i].String()
		}
		texts = append(texts, strings.Join(attributes, "+"))
	}
	return strings.Join(texts, ",")
}

// String returns keyword=text, or for an attribute without a keyword its OID and its DER in hex.
func (a attribute) String() string {
	oid := a.Type.String()
	var text string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err == nil && keywords[oid] != "" {
		return keywords[oid] + "=" + escape(text)
	}
	return oid + "=#" + hex.EncodeToString(a.Value.FullBytes)
}

// escape puts a backslash before each special character, and before spaces at either end.
func escape(text string) string {
	inner := strings.Trim(text, " ")
	leading := len(text) - len(strings.TrimLeft(text, " "))
	trailing := len(text) - len(inner) - leading
	var b strings.Builder
	b.WriteString(strings.Repeat(`\ `, leading))
	for _, r := range inner {
		if strings.ContainsRune(`,=+<>#;"\`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	b.WriteString(strings.Repeat(`\ `, trailing))
	return b.String()
}
