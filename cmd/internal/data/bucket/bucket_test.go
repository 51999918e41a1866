package bucket

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestListHasAllPagesOrFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		b, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.FormValue("continuation-token") == "":
				fmt.Fprint(w, `<R><IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken>
					<Contents><Key>site/b</Key></Contents><CommonPrefixes><Prefix>site/c/</Prefix></CommonPrefixes></R>`)
			case broken.Load():
				refuse(500, "InternalError")(w, r)
			default:
				fmt.Fprint(w, "<R><Contents><Key>site/a</Key></Contents></R>")
			}
		})
		got, err := b.List(t.Context())
		if err != nil || len(got) != 2 || got[0].Name != "a" || got[1].Name != "b" {
			t.Error(got, err)
		}
		broken.Store(true)
		_, err = b.List(t.Context())
		wantError(t, err, "InternalError")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = b.List(ctx)
		wantError(t, err, "canceled")
	})
}

func TestOnlyAMissingObjectDoesNotExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for code, status := range map[string]int{"NoSuchKey": 404, "NoSuchBucket": 404, "AccessDenied": 403} {
			b, _ := serve(t, refuse(status, code))
			if _, err := b.Get(t.Context(), "a", 0, 0); errors.Is(err, fs.ErrNotExist) != (code == "NoSuchKey") {
				t.Error(code, err)
			}
			if err := b.Delete(t.Context(), "a"); (err == nil) != (code == "NoSuchKey") {
				t.Error(code, err)
			}
		}
	})
}

// readLate reads an object after a pause, which must not count as a stall of the store.
func readLate(t *testing.T, b *Bucket, name string, offset int64) (string, error) {
	body, err := b.Get(t.Context(), name, offset, 0)
	if err != nil {
		return "", err
	}
	defer body.Close()
	time.Sleep(time.Hour)
	data, err := io.ReadAll(body)
	return string(data), err
}

func TestDownloadAsksOnlyForItsRange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "", time.Now(), strings.NewReader("0123456789"))
		})
		for want, at := range map[string][2]int64{"0": {0, 1}, "345": {3, 3}, "89": {8, 5}, "0123456789": {0, 0}} {
			body, err := b.Get(t.Context(), "a", at[0], at[1])
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(body); errors.Join(err, body.Close()) != nil || string(got) != want {
				t.Errorf("offset and length %v: the store sends %q: %v", at, got, err)
			}
		}
	})
}

func TestDownloadIsCompleteOrFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat("0123456789", 1000)
		b, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "whole") {
				http.ServeContent(w, r, "", time.Now(), strings.NewReader(text))
				return
			}
			w.Header().Set("Content-Length", "20000")
			fmt.Fprint(w, text)
			if strings.HasSuffix(r.URL.Path, "stalled") {
				<-t.Context().Done()
			}
		})
		if got, err := readLate(t, b, "whole", 3); err != nil || got != text[3:] {
			t.Error(len(got), err)
		}
		_, err := readLate(t, b, "stalled", 0)
		wantError(t, err, "did not respond")
		_, err = readLate(t, b, "cut", 0)
		wantError(t, err, "incomplete response")
		_, err = readLate(t, b, "cut", 3)
		wantError(t, err, "ignores the Range header")
	})
}

func TestVariablesOverrideTheProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "config")
		text := "[profile p]\nregion=far\nendpoint_url=http://127.0.0.1:7\naws_access_key_id=ann\naws_secret_access_key=x\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for want, variables := range map[string][]string{
			"127.0.0.1:9 id here": nil,
			"127.0.0.1:7 ann far": {"AWS_ENDPOINT_URL=", "AWS_REGION=", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="},
		} {
			b, _ := serve(t, func(_ http.ResponseWriter, r *http.Request) {
				_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "=")
				scope := strings.Split(credential, "/")
				if got := r.Host + " " + scope[0] + " " + scope[2]; got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}, append(variables, "AWS_PROFILE=p", "AWS_CONFIG_FILE="+file)...)
			if _, err := b.Stat(t.Context(), "a"); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestCABundleMakesTheStoreTrusted(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(accept))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	setEnvironment(t, "AWS_ENDPOINT_URL="+server.URL, "AWS_CA_BUNDLE="+file)
	b, err := Open("s3://backups")
	if err == nil {
		err = b.Delete(t.Context(), "a")
	}
	if err != nil {
		t.Error(err)
	}
}

func TestOpenNamesTheWrongSetting(t *testing.T) {
	for _, c := range [][3]string{
		{"s3://", "", "no valid bucket name"},
		{"s3://id:hush@backups", "", "no port or password"},
		{"s3://backups/a/../b", "", "the prefix"},
		{"s3://backups", "AWS_ENDPOINT_URL=localhost:9", "must be https://"},
		{"s3://backups", "AWS_ACCESS_KEY_ID=", "set both"},
		{"s3://backups", "AWS_S3_SSE=yes", "AES256 or aws:kms"},
		{"s3://backups", "AWS_S3_SSE=AES256 AWS_S3_SSE_KMS_KEY_ID=key", "needs AWS_S3_SSE=aws:kms"},
		{"s3://backups", "AWS_S3_ADDRESSING_STYLE=host", "auto, virtual or path"},
		{"s3://backups", "AWS_PROFILE=typo", `"typo" is missing`},
		{"s3://backups", "AWS_CA_BUNDLE=" + os.DevNull, "no PEM certificate"},
	} {
		setEnvironment(t, strings.Fields(c[1])...)
		_, err := open(c[0], nil)
		wantError(t, err, c[2])
	}
}
