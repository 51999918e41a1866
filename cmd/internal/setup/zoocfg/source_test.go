package zoocfg

import (
	"strings"
	"testing"
)

// TestPathsStartFromTheWorkingFolder, and from the folder of the file only if there is nothing.
func TestPathsStartFromTheWorkingFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "conf/zoo.cfg", "dataDir=data\nclientPort=2181\ndynamicConfigFile=members\n")
	write(t, "conf/members", "\uFEFFserver.1=a:2888:3888\r\nserver.2=b:2888:3888\r\n")
	write(t, "conf/data/myid", "\uFEFF01\r\n")
	beside := translated(t, "conf/zoo.cfg", nil, "")
	for _, want := range []string{
		`id: "1"`, "dir: data/grove", "2=b:2888",
		"! zoo.cfg:1: dataDir: reads conf/data/myid, because there is no file data/myid; ZooKeeper would look only there",
		"! zoo.cfg:3: dynamicConfigFile: reads conf/members, because there is no file members; ZooKeeper would look only there",
	} {
		if !strings.Contains(beside, want) {
			t.Errorf("no %s in\n%s", want, beside)
		}
	}
	write(t, "conf/moved.cfg", "dataDir=data\nclientPort=2181\ndynamicConfigFile=/elsewhere/conf/members\n")
	if moved := translated(t, "conf/moved.cfg", nil, ""); !strings.Contains(moved, "reads conf/members, because there is no file /elsewhere/conf/members") {
		t.Errorf("with an absolute path:\n%s", moved)
	}
	write(t, "members", "server.1=c:2888:3888\nserver.2=d:2888:3888")
	write(t, "data/myid", "2")
	here := translated(t, "conf/zoo.cfg", nil, "")
	if !strings.Contains(here, `id: "2"`) || !strings.Contains(here, "2=d:2888") || strings.Contains(here, "reads") {
		t.Errorf("with files in the working folder:\n%s", here)
	}
}

// The values are those that java.util.Properties reads from the same bytes, except after a byte-order mark.
func TestPropertiesAreLatin1(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "members", "# Z\xfcrich\nserver.1=a:2888:3888\nserver.2=b:2888:3888\n")
	for text, want := range map[string]string{
		"# Andr\xe9\ndataDir=/d\n":                        "dir: /d/grove",
		"# Andr\xc3\xa9 \xc3\x85\rdataDir=/d\r":           "dir: /d/grove",
		"\uFEFFdataDir=/d\n":                              "dir: /d/grove",
		"dataDir=/d\xe4\n":                                "dir: /dä/grove",
		"dataDir=/d\xc3\xa4\n":                            "dir: /dÃ¤/grove",
		"dataDir=/d\xc3\xa0\n":                            "/dÃ\u00a0/grove",
		"dataDir=/${d}\\\r\n  \\u00e4 \r\n# C:\\\r\n":     "dir: /${d}ä/grove",
		"dataDir=/d\ndynamicConfigFile=members\n":         "2=b:2888",
		"# \xe9\r\ndataDir=/d\xc3\xa4\r\ninitLimit=5\r\n": "! zoo.cfg:2: dataDir: " + latin1Note,
	} {
		write(t, "zoo.cfg", text+"clientPort=2182")
		if got := translated(t, "zoo.cfg", nil, "1"); !strings.Contains(got, want) || !strings.Contains(got, ":2182") {
			t.Errorf("%q: %s", text, got)
		}
	}
	write(t, "zoo.cfg", "\xff\xfed\x00a\x00")
	if got := translated(t, "zoo.cfg", nil, ""); !strings.HasPrefix(got, "error: zoo.cfg has null bytes, as UTF-16 does") {
		t.Errorf("UTF-16: %s", got)
	}
}

// Java reads myid and the login configuration as UTF-8, and does not mind other bytes in the parts that it skips.
func TestOtherFilesMayHaveLatin1InComments(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "zoo.cfg", "dataDir=data\nclientPort=2181\nserver.1=a:2888:3888\nserver.2=b:2888:3888\n")
	write(t, "data/myid", "2\n# Z\xfcrich\n")
	if got := translated(t, "zoo.cfg", nil, ""); !strings.Contains(got, `id: "2"`) {
		t.Errorf("myid: %s", got)
	}
	write(t, "jaas.conf", "// Andr\xe9\nServer { a.B required user_a=\"pä\"; };")
	sections, err := readLogins("jaas.conf", nil)
	if err != nil || sections["Server"][0].value != "pä" {
		t.Errorf("in a comment: %v, %v", sections, err)
	}
	write(t, "jaas.conf", "Server {\na.B required user_a=\"p\xe4\"; };")
	if _, err := readLogins("jaas.conf", nil); err == nil || !strings.HasPrefix(err.Error(), "jaas.conf:2: the text is not UTF-8") {
		t.Errorf("in a password: %v", err)
	}
}

// TestDecodeInt has what java.lang.Integer.decode makes of texts.
func TestDecodeInt(t *testing.T) {
	for text, want := range map[string]int{"10": 10, "-10": -10, "+0x1F": 31, "0X1f": 31, "#1f": 31, "-#1": -1, "012": 10, "0": 0, "2147483647": 1<<31 - 1} {
		if got, err := decodeInt(text); got != want || err != nil {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "-", "0x", "08", "1_0", "0b1", "10m", " 1", "--1", "0x-1", "2147483648", "0xffffffff"} {
		if got, err := decodeInt(text); err == nil {
			t.Errorf("%q: %d", text, got)
		}
	}
}
