package document

import "testing"

const mapFile = `name: "m" message_type {name: "M" extension_range {start: 2 end: 4}
	field {name: "all" number: 1 type: TYPE_MESSAGE type_name: "AllEntry" label: LABEL_REPEATED}
	nested_type {name: "AllEntry" options {map_entry: true}
		field {name: "key" number: 1 type: TYPE_STRING} field {name: "value" number: 2 type: TYPE_MESSAGE type_name: "M"}}}
	extension {name: "a" number: 2 type: TYPE_STRING extendee: "M"} extension {name: "b" number: 3 type: TYPE_STRING extendee: "M"}`

func TestDamagedKeysOfAMapAreRefused(t *testing.T) {
	expect(t, protobufFormat(t, "M", mapFile), map[string]string{"\x0a\x03\x0a\x01\xfc": "M.AllEntry.key is not UTF-8"})
	expect(t, protobufFormat(t, "M", mapFile), map[string]string{"\x0a\x05\x0a\x01a\x08\x01": "does not fit the descriptors"})
}

func TestATimestampWithOtherFieldsIsRefused(t *testing.T) {
	f := protobufFormat(t, "google.protobuf.Timestamp", `name: "m" package: "google.protobuf" message_type {name: "Timestamp"}`)
	expect(t, f, map[string]string{"": "does not fit the descriptors"})
}

func TestTwoFaultsInAMessageAlwaysGiveTheSameReason(t *testing.T) {
	f := protobufFormat(t, "M", mapFile)
	for i := 0; i < 50 && !t.Failed(); i++ {
		expect(t, f, map[string]string{
			"\x0a\x07\x0a\x01b\x12\x02\x48\x01\x0a\x07\x0a\x01a\x12\x02\x40\x01": "field 8 is unknown",
			"\x1a\x01\xfc\x12\x01\xfc": "the field a is not UTF-8",
		})
	}
}
