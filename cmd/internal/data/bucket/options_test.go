package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestUploadsAskForServerSideEncryption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, variables := range map[string][]string{
			"AES256 ":     {"AWS_S3_SSE=AES256"},
			"aws:kms ":    {"AWS_S3_SSE=aws:kms"},
			"aws:kms key": {"AWS_S3_SSE_KMS_KEY_ID=key"},
		} {
			b, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
				got := r.Header.Get("X-Amz-Server-Side-Encryption") + " " + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
				if begins := !r.URL.Query().Has("uploadId"); begins != (got == want) { // S3 refuses the header on a part
					refuse(403, "AccessDenied")(w, r)
					return
				}
				accept(w, r)
			}, variables...)
			for _, size := range []int{1, partSize + 1} {
				if err := b.Put(t.Context(), "a", bytes.NewReader(make([]byte, size))); err != nil {
					t.Errorf("%v, %d bytes: %v", variables, size, err)
				}
			}
		}
	})
}

func TestBucketCanBeInTheHostName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(file, []byte("[default]\ns3 =\n  addressing_style = virtual\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for variable, want := range map[string]string{
			"AWS_S3_ADDRESSING_STYLE=":        "store.localhost/backups/site/a",
			"AWS_S3_ADDRESSING_STYLE=virtual": "backups.store.localhost/site/a",
			"AWS_CONFIG_FILE=" + file:         "backups.store.localhost/site/a",
		} {
			b, _ := serve(t, func(_ http.ResponseWriter, r *http.Request) {
				if got := r.Host + r.URL.Path; got != want {
					t.Errorf("%s: the request is for %s, want %s", variable, got, want)
				}
			}, "AWS_ENDPOINT_URL=http://store.localhost", variable)
			if _, err := b.Stat(t.Context(), "a"); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestErrorNamesTheRightRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, handler := range []http.HandlerFunc{
			func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Amz-Bucket-Region", "there")
				refuse(301, "PermanentRedirect")(w, r)
			},
			func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>there</Region></Error>")
			},
		} {
			b, _ := serve(t, handler)
			_, errStat := b.Stat(t.Context(), "a")
			_, errList := b.List(t.Context())
			for _, err := range []error{errStat, errList, b.Put(t.Context(), "a", new(bytes.Buffer))} {
				wantError(t, err, `the bucket is in the region "there"`)
			}
		}
	})
}

func TestListTellsAMissingObjectFromADeniedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.FormValue("prefix") {
			case "site/secret", "site/sec":
				fmt.Fprint(w, "<R><Contents><Key>site/secret</Key></Contents></R>")
			case "site/missing":
				fmt.Fprint(w, "<R></R>")
			default:
				refuse(403, "AccessDenied")(w, r)
			}
		})
		for name, want := range map[string]error{"secret": ErrDenied, "unlisted": ErrDenied, "sec": fs.ErrNotExist, "missing": fs.ErrNotExist} {
			_, errStat := b.Stat(t.Context(), name)
			_, errGet := b.Get(t.Context(), name, 0, 0)
			if !errors.Is(errStat, want) || !errors.Is(errGet, want) {
				t.Errorf("%s: %v and %v, want %v", name, errStat, errGet, want)
			}
		}
	})
}

func TestARefusalNamesTheProxy(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, refuse(403, "AccessDenied"), "AWS_ENDPOINT_URL="+scheme+"://store.invalid", "NO_PROXY=other.invalid",
				strings.ToUpper(scheme)+"_PROXY=http://ann:hush@proxy.invalid:3128")
			_, err := b.Stat(t.Context(), "a")
			wantError(t, err, "the proxy http://proxy.invalid:3128")
		})
	}
}
