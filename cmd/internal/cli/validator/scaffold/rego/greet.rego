# Accepts only a JSON or YAML document whose text begins with hello. A policy accepts whatever it does not deny.
package main

has_text if is_string(input.text)

deny contains "text is required" if not has_text

deny contains "text must begin with hello" if {
	has_text
	not startswith(input.text, "hello")
}
