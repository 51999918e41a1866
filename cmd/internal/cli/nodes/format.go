package nodes

import (
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

// nodeJSON holds a node with its data. Its JSON has "data" for text, null for no data, and "data_base64" for other data.
type nodeJSON struct {
	Path string
	Data []byte
	Stat sdk.Stat
}

func (n nodeJSON) MarshalJSON() ([]byte, error) {
	type common struct {
		Path string   `json:"path"`
		Stat statJSON `json:"stat"`
	}
	head := common{n.Path, statJSON(n.Stat)}
	if !utf8.Valid(n.Data) {
		return json.Marshal(struct {
			common
			Data []byte `json:"data_base64"`
		}{head, n.Data})
	}
	var text *string
	if n.Data != nil {
		s := string(n.Data)
		text = &s
	}
	return json.Marshal(struct {
		common
		Data *string `json:"data"`
	}{head, text})
}

// pathStat holds the path and the Stat of a node for --json.
type pathStat struct {
	Path string   `json:"path"`
	Stat statJSON `json:"stat"`
}

// statJSON gives the fields of a Stat their ZooKeeper names in JSON.
type statJSON struct {
	Czxid          int64 `json:"czxid"`
	Mzxid          int64 `json:"mzxid"`
	Ctime          int64 `json:"ctime"`
	Mtime          int64 `json:"mtime"`
	Version        int32 `json:"version"`
	Cversion       int32 `json:"cversion"`
	Aversion       int32 `json:"aversion"`
	EphemeralOwner int64 `json:"ephemeralOwner"`
	DataLength     int32 `json:"dataLength"`
	NumChildren    int32 `json:"numChildren"`
	Pzxid          int64 `json:"pzxid"`
}

// printStat prints the fields as zkCli.sh does, except that the times are in RFC 3339.
func printStat(out io.Writer, s sdk.Stat) error {
	_, err := fmt.Fprintf(out, "cZxid = %#x\nctime = %s\nmZxid = %#x\nmtime = %s\npZxid = %#x\ncversion = %d\n"+
		"dataVersion = %d\naclVersion = %d\nephemeralOwner = %#x\ndataLength = %d\nnumChildren = %d\n",
		s.Czxid, cli.FormatTime(s.Ctime), s.Mzxid, cli.FormatTime(s.Mtime), s.Pzxid, s.Cversion,
		s.Version, s.Aversion, s.EphemeralOwner, s.DataLength, s.NumChildren)
	return err
}
