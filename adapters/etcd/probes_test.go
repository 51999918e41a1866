package etcd_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func expectPages(f *frontend, pages map[string]string) {
	f.t.Helper()
	for path, want := range pages {
		code, text := f.page(path)
		expect(f.t, path, fmt.Sprint(code, " ", text), want)
	}
}

func TestDefragmentAnswersWithAHeader(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), nil)
		f.put("/a", "", 0)
		reply := must(f.operate().Defragment(t.Context(), &pb.DefragmentRequest{}))
		expect(t, "the revision", reply.GetHeader().GetRevision(), f.status().Header.Revision)
	})
}

func TestProbesAnswerLikeEtcd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		const reads = "[+]serializable_read ok\n[+]linearizable_read ok\n"
		node := openNode(t)
		expectPages(serve(t, node, nil), map[string]string{
			"/readyz":         "200 ok\n",
			"/readyz?verbose": "200 [+]data_corruption ok\n" + reads + "[+]non_learner ok\nok\n",
			"/readyz?verbose&exclude=data_corruption&exclude=non_learner&exclude=unknown": "200 " + reads + "ok\n",
			"/readyz/data_corruption":           "200 ok\n",
			"/readyz/serializable_read":         "200 ok\n",
			"/readyz/linearizable_read?verbose": "200 [+]linearizable_read ok\nok\n",
			"/readyz/non_learner":               "200 ok\n",
			"/readyz/unknown":                   "404 404 page not found\n",
			"/livez?verbose":                    "200 [+]serializable_read ok\nok\n",
			"/livez/serializable_read":          "200 ok\n",
			"/livez/linearizable_read":          "404 404 page not found\n",
		})
		const corrupt = "503 [-]data_corruption failed: alarm activated: CORRUPT\n\n"
		expectPages(serve(t, differing{node}, nil), map[string]string{
			"/readyz/data_corruption":                         corrupt,
			"/readyz/data_corruption?exclude=data_corruption": corrupt,
			"/readyz?exclude=data_corruption":                 "200 ok\n",
			"/readyz?exclude=CORRUPT":                         "200 ok\n",
			"/livez":                                          "200 ok\n",
		})
	})
}
