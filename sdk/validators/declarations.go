package validators

import "github.com/grove-coordination/grove/sdk"

// Declaration returns the declaration for a module that serves the built-in validator with this name. It reports false if
// there is no such validator. Reads is the most that the validator needs with any settings.
func Declaration(name string) (sdk.Declaration, bool) {
	d := sdk.Declaration{Name: name, Version: "1.0.0", Reads: "none", Kinds: []string{"create", "set"}}
	switch name {
	case "immutable":
		d.Description = "Refuses to change or delete a node."
		d.Kinds = []string{"set", "delete"}
		d.SettingsSchema = `{"type": "string", "description": "The word deletable allows deletes."}`
	case "json-schema":
		d.Description = "Refuses JSON that does not match the schema for its path."
		d.SettingsSchema = `{"type": ["object", "array", "boolean"], "minProperties": 1,
			"description": "A JSON Schema, or a list of objects with the keys path and schema."}`
	case "monotonic":
		d.Description = "Refuses a smaller integer, and deletes."
		d.Reads = "old"
		d.Kinds = []string{"create", "set", "delete"}
		d.SettingsSchema = `{"type": "string", "description": "The word strictly also refuses an equal integer."}`
	case "naming":
		d.Description = "Refuses names that do not match a pattern."
		d.Kinds = []string{"create"}
		d.SettingsSchema = `{"type": "string", "description": "A regular expression. The default accepts DNS labels."}`
	case "owner":
		d.Description = "Refuses ACLs that let others than the creator change a node."
		d.Kinds = []string{"create", "set", "delete", "acl"}
		d.SettingsSchema = `{"type": "string", "maxLength": 0, "description": "The validator takes no settings."}`
	case "references":
		d.Description = "Refuses references to missing nodes, and deletes of referenced nodes."
		d.Reads = "tree"
		d.Kinds = []string{"create", "set", "delete"}
		d.SettingsSchema = `{"type": "string", "description": "Two paths: the parents of the references and of their targets."}`
	case "size":
		d.Description = "Refuses too much data, or too many children."
		d.Reads = "tree"
		d.Kinds = []string{"create", "set", "delete"}
		d.SettingsSchema = `{"type": "string", "minLength": 1,
			"description": "Lines of a pattern, a number of bytes and, optionally, a number of children."}`
	case "typed":
		d.Description = "Refuses data that is not of a given type."
		d.SettingsSchema = `{"type": "string", "description": "Lines of a pattern and a type. The default is: /** json"}`
	default:
		return sdk.Declaration{}, false
	}
	return d, true
}
