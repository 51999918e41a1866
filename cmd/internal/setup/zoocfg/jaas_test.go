package zoocfg

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestLogins has files and what javax.security.auth.login.Configuration makes of them: the options of the section Server, or
// the place of an error.
func TestLogins(t *testing.T) {
	properties := map[string]string{"pw": "secret", "/": "/"}
	for text, want := range map[string]string{
		`Server { a.B required user_ann="x" user_b-c_d=plain. "user_joe doe"="\101\x\n\t\0612" ; c.D optional user_e="2"; };`://
		"user_ann=x user_b-c_d=plain. user_joe doe=Ax\n\t12 user_e=2",
		`Server { a.B required user_ann=123; };`:                                      "jaas:1: expected a value in double quotes, but there is a number without quotes",
		`Server { a.B required user_ann=a123 user_1=b; };`:                            "user_ann=a123 user_1=b",
		`Server { a.B required user_ann='x'; };`:                                      `jaas:1: expected a value in double quotes, but there is '\''`,
		"# c\nServer { a.B required user_ann=x; };":                                   "jaas:1: expected the name of a section, but there is '#'",
		"Server { a.B required user_ann=\"x\n; };":                                    "user_ann=x",
		"Server { a.B required user_ann=\"${pw}\" // e=f\n;};":                        "user_ann=secret",
		"Server { a.B required /* user_b=\"2\"\n*/ user_c=\"c\" / user_d=\"4\"\n; };": "user_c=c",
		`Server { a.B required user_ann="${no}"; };`:                                  `jaas:1: the system property "no" is not set: add it with -D`,
		`Server { a.B required user_ann=""; };`:                                       "user_ann=",
		`Server { a.B required user_ann="a${/}b${{x}}c${user.name" ; };`:              "user_ann=a/b${{x}}c${user.name",
		`Server { a.B required user_ann="}\";" user_bob=b$c*d-e_f.g; };`:              `user_ann=}"; user_bob=b$c*d-e_f.g`,
		`Server { a.B required; }; Server { };`:                                       "jaas:1: the section Server is there twice",
		"Server { a.B required\nuser_ann=\"x\" }":                                     "jaas:2: expected the name of an option, or ; behind the last one, but there is '}'",
		`Client { a.B required user_ann=x; }`:                                         "jaas:1: expected ;, but the file ends",
		`Server { a.B user_ann="secret"; };`:                                          "jaas:1: there must be required, requisite, sufficient or optional behind the class of a module",
		`Server { a.B required user_a=-x; };`:                                         "jaas:1: expected a value in double quotes, but there is '-'",
		`Server { a.B required user_jür="sö€" user_c=ü€; };`:                          "user_jür=sö€ user_c=ü€",
		"\uFEFFServer { a.B required user_a=b; };":                                    "user_a=b",
		"Client { a.B required user_a=b; };":                                          "",
		"":                                                                            "",
	} {
		name := filepath.Join(t.TempDir(), "jaas")
		write(t, name, text)
		sections, err := readLogins(name, func(name string) (string, bool) { value, ok := properties[name]; return value, ok })
		var options []string
		for _, o := range sections["Server"] {
			options = append(options, o.key+"="+o.value)
		}
		got := strings.Join(options, " ")
		if err != nil {
			got = fmt.Sprint(err)
		}
		if got != want {
			t.Errorf("%s\nis  %s\nnot %s", text, got, want)
		}
	}
}

func FuzzLogins(f *testing.F) {
	f.Add(`Server { a.B required user_ann="x\"\061" /* c */ user_b=c; }; // d`)
	f.Fuzz(func(t *testing.T, text string) {
		p := &loginParser{scanner: loginScanner{text: text, line: 1}, property: func(string) (string, bool) { return "", false }}
		p.next()
		if err := p.section("f", map[string][]loginOption{}); err == nil && p.token.line > strings.Count(text, "\n")+1 {
			t.Errorf("line %d of %q", p.token.line, text)
		}
	})
}
