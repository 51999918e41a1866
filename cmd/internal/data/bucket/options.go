package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// addressingStyle returns whether requests name the bucket in the host or in the path.
func addressingStyle(profile map[string]string) (minio.BucketLookupType, error) {
	switch style := cmp.Or(os.Getenv("AWS_S3_ADDRESSING_STYLE"), profile["addressing_style"], "auto"); style {
	case "auto":
		return minio.BucketLookupAuto, nil
	case "virtual":
		return minio.BucketLookupDNS, nil
	case "path":
		return minio.BucketLookupPath, nil
	default:
		return 0, fmt.Errorf("the addressing style (AWS_S3_ADDRESSING_STYLE) is %q, and must be auto, virtual or path", style)
	}
}

// serverSideEncryption returns the encryption that uploads ask for, or nil.
func serverSideEncryption() (encrypt.ServerSide, error) {
	switch kind, key := os.Getenv("AWS_S3_SSE"), os.Getenv("AWS_S3_SSE_KMS_KEY_ID"); {
	case kind == "aws:kms", kind == "" && key != "":
		return encrypt.NewSSEKMS(key, nil)
	case kind == "":
		return nil, nil
	case kind != "AES256":
		return nil, fmt.Errorf("AWS_S3_SSE is %q, and must be AES256 or aws:kms", kind)
	case key != "":
		return nil, errors.New("AWS_S3_SSE_KMS_KEY_ID needs AWS_S3_SSE=aws:kms")
	}
	return encrypt.NewSSE(), nil
}
