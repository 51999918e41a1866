// Package conformance runs the storage conformance functions of Kubernetes against the endpoint in $ENDPOINT, which must send
// progress messages every second. It deletes all keys there.
package conformance

import (
	"context"
	"os"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/api/apitesting"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	st "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/utils/clock"
)

// rig is a store on an emptied endpoint, with the hooks that the functions ask for.
type rig struct {
	storage.Interface
	client   *kubernetes.Client
	recorder *st.KubernetesRecorder
	base     *st.PrefixTransformer
	current  *swappable
}

type swappable struct{ value.Transformer }

func (r *rig) UpdatePrefixTransformer(change st.PrefixTransformerModifier) func() {
	copied := *r.base
	r.current.Transformer = change(&copied)
	return func() { r.current.Transformer = r.base }
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func newRig(t *testing.T) *rig {
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{os.Getenv("ENDPOINT")}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { client.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err = client.Delete(ctx, "\x00", clientv3.WithFromKey())
	must(t, err)
	r := &rig{client: client, recorder: st.NewKubernetesRecorder(client.Kubernetes), base: st.NewPrefixTransformer([]byte("test!"), false)}
	client.KV, client.Kubernetes, r.current = st.NewKVRecorder(client.KV, r.recorder), r.recorder, &swappable{r.base}
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	must(t, example.AddToScheme(scheme))
	must(t, examplev1.AddToScheme(scheme))
	codec, versions := apitesting.TestCodec(serializer.NewCodecFactory(scheme), examplev1.SchemeGroupVersion), storage.APIObjectVersioner{}
	compactor := etcd3.NewCompactor(client.Client, 0, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	store, err := etcd3.New(client, compactor, codec, func() runtime.Object { return &example.Pod{} }, func() runtime.Object { return &example.PodList{} },
		"", "/pods/", schema.GroupResource{Resource: "pods"}, r.current, etcd3.LeaseManagerConfig{ReuseDurationSeconds: 1, MaxObjectCount: 1000},
		etcd3.NewDefaultDecoder(codec, versions), versions)
	must(t, err)
	t.Cleanup(store.Close)
	r.Interface = store
	return r
}

func (r *rig) bump(ctx context.Context, t *testing.T) int64 {
	put, err := r.client.Put(ctx, "elsewhere", "x")
	must(t, err)
	return put.Header.Revision
}

func (r *rig) compact(ctx context.Context, t *testing.T, version string) {
	rev, err := strconv.ParseInt(version, 10, 64)
	must(t, err)
	_, _, _, err = etcd3.Compact(ctx, r.client.Client, 0, rev)
	must(t, err)
	for end := time.Now().Add(20 * time.Second); r.CompactRevision() != rev; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the store does not learn of the compaction")
		}
	}
}

func (r *rig) stored(ctx context.Context, t *testing.T, key string) {
	got, err := r.client.KV.Get(ctx, key)
	if must(t, err); len(got.Kvs) != 1 {
		t.Fatalf("%s is not stored", key)
	}
}

func TestStorage(t *testing.T) {
	type C = context.Context
	type T = *testing.T
	run := func(name string, f func(C, T, *rig)) {
		t.Run(name, func(t T) { f(context.Background(), t, newRig(t)) })
	}
	for name, f := range map[string]func(C, T, storage.Interface){
		"CreateWithTTL":                              st.RunTestCreateWithTTL,
		"CreateWithKeyExist":                         st.RunTestCreateWithKeyExist,
		"Get":                                        st.RunTestGet,
		"UnconditionalDelete":                        st.RunTestUnconditionalDelete,
		"ConditionalDelete":                          st.RunTestConditionalDelete,
		"DeleteWithSuggestion":                       st.RunTestDeleteWithSuggestion,
		"DeleteWithSuggestionAndConflict":            st.RunTestDeleteWithSuggestionAndConflict,
		"DeleteWithConflict":                         st.RunTestDeleteWithConflict,
		"DeleteWithSuggestionOfDeletedObject":        st.RunTestDeleteWithSuggestionOfDeletedObject,
		"ValidateDeletionWithSuggestion":             st.RunTestValidateDeletionWithSuggestion,
		"ValidateDeletionWithOnlySuggestionValid":    st.RunTestValidateDeletionWithOnlySuggestionValid,
		"PreconditionalDeleteWithSuggestion":         st.RunTestPreconditionalDeleteWithSuggestion,
		"PreconditionalDeleteWithOnlySuggestionPass": st.RunTestPreconditionalDeleteWithOnlySuggestionPass,
		"GetListRecursivePrefix":                     st.RunTestGetListRecursivePrefix,
		"GuaranteedUpdateWithTTL":                    st.RunTestGuaranteedUpdateWithTTL,
		"GuaranteedUpdateWithConflict":               st.RunTestGuaranteedUpdateWithConflict,
		"GuaranteedUpdateWithSuggestionAndConflict":  st.RunTestGuaranteedUpdateWithSuggestionAndConflict,
		"ListPaging":                                 st.RunTestListPaging,
		"NamespaceScopedList":                        st.RunTestNamespaceScopedList,
		"KeySchema":                                  st.RunTestKeySchema,
		"Watch":                                      st.RunTestWatch,
		"DeleteTriggerWatch":                         st.RunTestDeleteTriggerWatch,
		"WatchFromNonZero":                           st.RunTestWatchFromNonZero,
		"DelayedWatchDelivery":                       st.RunTestDelayedWatchDelivery,
		"WatchContextCancel":                         st.RunTestWatchContextCancel,
		"WatcherTimeout":                             st.RunTestWatcherTimeout,
		"WatchDeleteEventObjectHaveLatestRV":         st.RunTestWatchDeleteEventObjectHaveLatestRV,
		"WatchInitializationSignal":                  st.RunTestWatchInitializationSignal,
		"ClusterScopedWatch":                         st.RunTestClusterScopedWatch,
		"NamespaceScopedWatch":                       st.RunTestNamespaceScopedWatch,
		"SendInitialEventsBackwardCompatibility":     st.RunSendInitialEventsBackwardCompatibility,
		"WatchSemantics":                             st.RunWatchSemantics,
		"WatchSemanticInitialEventsExtended":         st.RunWatchSemanticInitialEventsExtended,
		"WatchListMatchSingle":                       st.RunWatchListMatchSingle,
	} {
		run(name, func(c C, t T, r *rig) { f(c, t, r) })
	}
	for name, f := range map[string]func(C, T, st.InterfaceWithPrefixTransformer){
		"ListResourceVersionMatch": st.RunTestListResourceVersionMatch, "GuaranteedUpdateChecksStoredData": st.RunTestGuaranteedUpdateChecksStoredData,
		"TransformationFailure": st.RunTestTransformationFailure, "WatchError": st.RunTestWatchError,
		"WatchErrorIsBlockingFurtherEvents": st.RunWatchErrorIsBlockingFurtherEvents,
	} {
		run(name, func(c C, t T, r *rig) { f(c, t, r) })
	}
	for name, f := range map[string]func(C, T, storage.Interface, st.CallsValidation){
		"ListContinuation": st.RunTestListContinuation, "ListPaginationRareObject": st.RunTestListPaginationRareObject,
		"ListContinuationWithFilter": st.RunTestListContinuationWithFilter,
	} {
		run(name, func(c C, t T, r *rig) { f(c, t, r, func(T, uint64, uint64) {}) })
	}
	run("Create", func(c C, t T, r *rig) { st.RunTestCreate(c, t, r, r.stored) })
	run("GuaranteedUpdate", func(c C, t T, r *rig) { st.RunTestGuaranteedUpdate(c, t, r, r.stored) })
	run("List", func(c C, t T, r *rig) { st.RunTestList(c, t, r, r.compact, false, r.recorder) })
	run("ConsistentList", func(c C, t T, r *rig) { st.RunTestConsistentList(c, t, r, r.bump, false, true, false) })
	run("GetListNonRecursive", func(c C, t T, r *rig) { st.RunTestGetListNonRecursive(c, t, r.bump, r) })
	run("ListInconsistentContinuation", func(c C, t T, r *rig) { st.RunTestListInconsistentContinuation(c, t, r, r.compact) })
	run("CompactRevision", func(c C, t T, r *rig) { st.RunTestCompactRevision(c, t, r, r.bump, r.compact) })
	run("WatchFromZero", func(c C, t T, r *rig) { st.RunTestWatchFromZero(c, t, r, r.compact) })
	run("ProgressNotify", func(c C, t T, r *rig) { st.RunOptionalTestProgressNotify(c, t, r, r.bump) })
	run("WatchDispatchBookmarkEvents", func(c C, t T, r *rig) { st.RunTestWatchDispatchBookmarkEvents(c, t, r, false) })
}
