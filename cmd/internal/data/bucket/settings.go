package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"gopkg.in/ini.v1"
)

const noCredentials = "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"

// configure applies the settings.
func (b *Bucket) configure(dial dialFunc) error {
	profile, err := readProfile()
	if err != nil {
		return err
	}
	address := firstVariable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
	if address == "" && profile["services"] != "" { // Ignoring the section could send the data to another store.
		return errors.New("the services section of an AWS profile is not supported: set AWS_ENDPOINT_URL")
	}
	endpoint, err := url.Parse(cmp.Or(address, profile["endpoint_url"], "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || strings.Trim(endpoint.Path, "/") != "" {
		return errors.New("the endpoint (AWS_ENDPOINT_URL) must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	transport, err := newTransport(dial, cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]))
	if err != nil {
		return err
	}
	provider, err := chooseProvider(profile, endpoint)
	if err != nil {
		return err
	}
	lookup, err := addressingStyle(profile)
	if err != nil {
		return err
	}
	if b.encryption, err = serverSideEncryption(); err != nil {
		return err
	}
	b.region = cmp.Or(firstVariable("AWS_REGION", "AWS_DEFAULT_REGION"), profile["region"])
	b.client, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds:        credentials.New(provider),
		Secure:       endpoint.Scheme == "https",
		Region:       b.region,
		BucketLookup: lookup,
		Transport:    transport,
		MaxRetries:   attempts,
	})
	return err
}

// chooseProvider picks the source of credentials. The library's chain would hide errors and send anonymous requests.
func chooseProvider(profile map[string]string, endpoint *url.URL) (credentials.Provider, error) {
	id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	switch {
	case id != "" && secret != "":
		return &credentials.EnvAWS{}, nil
	case id != "" || secret != "":
		return nil, errors.New("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case profile["role_arn"] != "":
		return nil, errors.New("role_arn in an AWS profile is not supported: use credential_process")
	case cmp.Or(profile["aws_access_key_id"], profile["credential_process"], profile["sso_role_name"]) != "":
		return namedProvider{&credentials.FileAWSCredentials{}, "the credentials of the AWS profile"}, nil
	case firstVariable("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return namedProvider{&credentials.IAM{}, "the credentials of the container's role"}, nil
	case s3utils.IsAmazonEndpoint(*endpoint) && !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return namedProvider{&credentials.IAM{}, noCredentials + "; the instance's role"}, nil
	}
	return nil, errors.New(noCredentials)
}

// A namedProvider names the source of credentials in its errors, so that a missing file does not look like a missing object.
type namedProvider struct {
	credentials.Provider
	name string
}

func (p namedProvider) RetrieveWithCredContext(ctx *credentials.CredContext) (credentials.Value, error) {
	value, err := p.Provider.RetrieveWithCredContext(ctx)
	if err != nil {
		return value, fmt.Errorf("%s: %s", p.name, oneLine(err))
	}
	return value, nil
}

// readProfile returns the keys of the selected profile. The library reads only the credentials from these files.
func readProfile() (map[string]string, error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	keys := map[string]string{}
	for _, source := range [][2]string{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		path := os.Getenv(source[0])
		optional := path == ""
		if home, err := os.UserHomeDir(); optional && err == nil {
			path = filepath.Join(home, ".aws", source[1])
		}
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || err != nil && optional && os.Getenv("AWS_ACCESS_KEY_ID") != "" {
			continue // A service may have no access to its home directory.
		} else if err != nil {
			return nil, err
		}
		file, err := ini.Load(text)
		if err != nil { // The parser's message would quote a line that may hold a secret.
			return nil, fmt.Errorf("%s is not a valid INI file", path)
		}
		for _, key := range append(file.Section(name).Keys(), file.Section("profile "+name).Keys()...) {
			keys[key.Name()] = key.Value()
		}
	}
	if len(keys) == 0 && name != "default" {
		return nil, fmt.Errorf("AWS_PROFILE: the profile %q is missing or empty", name)
	}
	return keys, nil
}

func firstVariable(names ...string) string {
	for _, name := range names {
		if value := os.Getenv(name); value != "" {
			return value
		}
	}
	return ""
}
