package doctor

import (
	"fmt"
	"time"
)

// zxidsPerMilli is the rate of the clock from which a leader takes its first zxid. See core/backup/leap.
const zxidsPerMilli = 1 << 10

// noteZxidLead says if the zxids of a member are ahead of its clock, which an earlier backup cannot know. That is no
// warning, because it can last for months, and the operator cannot end it.
func noteZxidLead(found *Findings, p *Probe) {
	lead := time.UnixMilli(p.Zxid / zxidsPerMilli).Sub(p.Time)
	if p.Zxid != 0 && lead > time.Minute {
		help := fmt.Sprintf("restore a backup from before they jumped ahead only with --above %#x", p.Zxid)
		found.add("zxids", OK, help, "the zxids are %s ahead of the clock", []any{span(lead)})
	}
}
