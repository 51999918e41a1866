package teams

import "encoding/json"

// value is the data of a writer's node.
type value struct {
	Team    string `json:"team"`
	Number  int64  `json:"number"`
	Filled  bool   `json:"filled,omitempty"`  // only the rule with defaults sets it
	Padding string `json:"padding,omitempty"` // makes the module refuse the value
}

func (v value) encode() []byte {
	data, _ := json.Marshal(v) // these fields always marshal
	return data
}

// decode returns the zero value for data that is none.
func decode(data []byte) (v value) {
	_ = json.Unmarshal(data, &v)
	return v
}

// schema is the rule that the owner of each space installs, with defaults.
const schema = `{"type": "object", "required": ["team"], "properties": {"team": {"type": "string"}, "filled": {"default": true}}}`

// moduleLimit is the size of the largest request that the module accepts.
const moduleLimit = 4096

// moduleReason is what the module says of a larger one.
const moduleReason = "too large"

// module is a validator in WebAssembly, so that the soak needs no compiler. Each line is a section, or a part of one.
const module = "\x00asm\x01\x00\x00\x00" +
	"\x01\x0f\x03\x60\x00\x00\x60\x01\x7f\x01\x7f\x60\x02\x7f\x7f\x01\x7e" + // types: (), (i32) i32, (i32, i32) i64
	"\x03\x04\x03\x00\x01\x02" + // one function of each type
	"\x05\x03\x01\x00\x02" + // two pages of memory
	"\x07\x38\x04\x06memory\x02\x00\x0cgrove_abi_v1\x00\x00\x0bgrove_alloc\x00\x01\x0egrove_validate\x00\x02" + // exports
	"\x0a\x18\x03\x02\x00\x0b" + // code: grove_abi_v1 is empty
	"\x05\x00\x41\x80\x08\x0b" + // grove_alloc returns 1024
	"\x0d\x00\x42\x19\x42\x00\x20\x01\x41\x80\x20\x4b\x1b\x0b" + // grove_validate: size > 4096 ? the 25 bytes at address 0 : 0
	"\x0b\x1f\x01\x00\x41\x00\x0b\x19" + // data: 25 bytes at address 0
	"\x19\x00\x00\x00\x00\x00\x00\x00\xf8\xff\xff\xff\x09\x00\x00\x00" + moduleReason // the verdict: operation 0, code -8
