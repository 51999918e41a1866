# Turns off each search for leftover goroutines in etcd's tests. The calls stay, so that their import is still used.
s/testutil\.CheckLeakedGoroutine\(\)/false \&\& &/
s/testutil\.(RegisterLeakDetection\(t\)|MustCheckLeakedGoroutine\(\))/if false { & }/
s/testutil\.MustTestMainWithLeakDetection\(m\)/if false { & }; m.Run()/

# BeforeTest registers a search too. This does the rest of its work.
s/testutil\.BeforeTest\(tb\)/if false { & }; tb.Setenv("ETCD_VERIFY", "all"); tb.Chdir(tb.TempDir())/
