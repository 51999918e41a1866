package etcdcfg

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestTranslate imports the files in testdata/translate.txt, and compares the configuration and the notes.
func TestTranslate(t *testing.T) {
	datadriven.RunTest(t, "testdata/translate.txt", func(t *testing.T, d *datadriven.TestData) string {
		var options Options
		d.MaybeScanArgs(t, "offset", &options.PortOffset)
		d.MaybeScanArgs(t, "output", &options.PEMBase)
		for _, arg := range d.CmdArgs {
			if arg.Key == "define" {
				options.Flags = append(options.Flags, strings.Join(arg.Vals, ","))
			}
		}
		return translated(t, d.Input, options)
	})
}

func translated(t *testing.T, text string, options Options) string {
	t.Helper()
	if !Recognizes([]byte(text)) {
		return "no file of etcd"
	}
	config, err := Translate("etcd", []byte(text), options)
	if err != nil {
		return "error: " + err.Error()
	}
	var out strings.Builder
	for _, s := range config.Settings {
		fmt.Fprintf(&out, "%s: %v\n", s.Key, s.Value)
	}
	for _, note := range config.Notes {
		fmt.Fprintln(&out, "!", note)
	}
	return out.String()
}

func TestEveryWayToWriteASettingGivesTheSameResult(t *testing.T) {
	for _, text := range []string{
		"ETCD_DATA_DIR=/my dä", `ETCD_DATA_DIR="/my dä"`, `export ETCD_DATA_DIR='/my dä' # here`, `ETCD_DATA_DIR=/my\ dä`,
		"; a comment\n\tETCD_DATA_DIR = \"/my dä\"  \n", "ETCD_DATA_DIR=\"/my \\\ndä\"", "TOP=/my\nETCD_DATA_DIR=\"${TOP} dä\"",
		"set -a\nETCD_DATA_DIR=/other\nETCD_DATA_DIR='/my dä'\nexport ETCD_DATA_DIR", "# name: a\nETCD_DATA_DIR\u00a0=\u00a0/my dä",
		"data-dir: /my dä", "---\nData-Dir: '/my dä' # ETCD_DATA_DIR=/other", `{"data-dir": "/my dä"}`, "data-dir:\u00a0/my dä",
		"x: &x {data-dir: /my dä}\n<<: *x",
	} {
		windows := strings.ReplaceAll(text+"\n", "\n", "\r\n")
		wide := []byte{0xff, 0xfe}
		for _, c := range windows {
			wide = append(wide, byte(c), 0)
		}
		for _, saved := range []string{text, "\uFEFF" + windows, strings.ReplaceAll(text, "\n", "\r"), string(wide)} {
			if got := translated(t, saved, Options{}); !strings.Contains(got, "data.dir: /my dä/grove\n") {
				t.Errorf("%q: %s", saved, got)
			}
		}
	}
}

func TestAnUnknownEncodingIsNamed(t *testing.T) {
	if got := translated(t, "ETCD_DATA_DIR=/d\xe4\n", Options{}); !strings.Contains(got, "UTF-8") {
		t.Error(got)
	}
}

func TestNoMessageQuotesASecret(t *testing.T) {
	for _, text := range []string{
		"listen-client-urls: http://root:hunter2@a:1", "advertise-client-urls: root:hunter2@a:1", "listen-metrics-urls: http://hunter2@a:1",
		"listen-client-urls: http://root:hunter2,hunter2@a:1", "listen-client-urls: http://root:1,hunter2@a:1",
		"listen-client-urls: http://root:a@/%hunter2@a:1", "listen-client-urls: http://root:" + strings.Repeat("hunter2", 20) + "@a:1",
		"listen-client-urls: unix://root:hunter2@a,http://a:1", "listen-client-urls: http://a/?token=hunter2",
		"initial-cluster: http://root:hunter2@a:1", "initial-cluster: a=http://root:hunter2@a:1", "initial-cluster: http://root:a=hunter2@a:1",
		"ETCD_LISTEN_CLIENT_URLS=http://a:1 ETCD_ROOT_PASSWORD=hunter2", "ETCD_CONFIG_FILE=https://root:hunter2@a/etcd.yml",
	} {
		if got := translated(t, text, Options{}); strings.Contains(got, "hunter") || !strings.Contains(got, "xxxxx") {
			t.Errorf("%s: %s", text, got)
		}
	}
}

// TestEveryFlagIsBehindASettingOrHasANote tries the flags that the package knows, and one that it does not.
func TestEveryFlagIsBehindASettingOrHasANote(t *testing.T) {
	flags := append(strings.Fields("name data-dir max-txn-ops corrupt-check-time log-level log-format future"), peerTLSFlags...)
	for _, r := range reasons {
		flags = append(flags, strings.Fields(r.prefixes)...)
	}
	for _, scheme := range []string{"http", "https"} {
		base := strings.ReplaceAll("ETCD_LISTEN_CLIENT_URLS=S://a:1\nETCD_INITIAL_CLUSTER=1=S://a:2,2=S://b:2\nETCD_NAME=1\n", "S:", scheme+":") +
			"DAEMON_ARGS=--cert-file c --key-file k --trusted-ca-file a --peer-cert-file c --peer-key-file k --peer-trusted-ca-file a"
		for _, flag := range flags {
			config, err := Translate("etcd", []byte(base), Options{Flags: []string{flag + "=1"}})
			// The two flags that demand certificates share their settings with the files of the authorities.
			if err == nil && !strings.Contains(fmt.Sprint(config), flag) && !strings.HasSuffix(flag, "client-cert-auth") {
				t.Errorf("with %s, nothing names %s: %v", scheme, flag, config)
			}
		}
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add("A='b'\nETCD_NAME=\"$A\\\n\" # c\nDAEMON_ARGS=--initial-cluster b=http://a:1,c=https://b:1 x")
	f.Add("name: a\ninitial-cluster: ','\npeer-transport-security: {cert-file: [a]}")
	f.Add("ETCD_INITIAL_CLUSTER=,")
	f.Fuzz(func(t *testing.T, text string) { translated(t, text, Options{}) })
}
