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

// TestEncodings: UTF-16 is read, a byte-order mark is dropped, and ISO 8859-1 is refused.
func TestEncodings(t *testing.T) {
	t.Chdir(t.TempDir())
	wide := "\xff\xfe"
	for _, c := range "dataDir=/dä\r\nclientPort=2182\r\n" {
		wide += string([]byte{byte(c), 0})
	}
	for text, want := range map[string]string{
		wide: "dir: /dä/grove",
		"\uFEFFdataDir=/d\xc3\xa4\nclientPort=2182\n":                "dir: /dä/grove",
		"dataDir=/${d}\\\r\n  \\u00e4 \r\n# C:\\\r\nclientPort=2182": "dir: /${d}ä/grove",
	} {
		write(t, "zoo.cfg", text)
		if got := translated(t, "zoo.cfg", nil, ""); !strings.Contains(got, want) || !strings.Contains(got, ":2182") {
			t.Errorf("%q: %s", text, got)
		}
	}
	write(t, "zoo.cfg", "clientPort=2182\ndataDir=/d\xe4\n")
	if got := translated(t, "zoo.cfg", nil, ""); !strings.HasPrefix(got, "error: zoo.cfg:2:11: the text is not UTF-8") {
		t.Errorf("ISO 8859-1: %s", got)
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
