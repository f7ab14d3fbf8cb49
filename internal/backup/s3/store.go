// Package s3 stores the files of backups in S3-compatible object storage. It is the only importer of
// the S3 client library.
//
// A [Store] presents the keys PREFIX/DIR/NAME as one level of directories. Files are transferred in
// parts of 8 MiB. Each request is retried on its own for up to five minutes, so a transfer has bounded
// memory, survives an outage of the server, and does not depend on the pace of its caller.
//
// The credentials need the permissions s3:ListBucket, s3:GetObject and s3:PutObject. Removing files also needs
// s3:DeleteObject, s3:ListBucketMultipartUploads and s3:AbortMultipartUpload.
package s3

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/ssmr/ssmr/internal/security/certs"
)

// maxListed limits the number of keys in a listing.
const maxListed = 200_000

// ErrColdStorage means that an object is in an archive storage class, such as Glacier, and cannot be read at present.
var ErrColdStorage = errors.New("it is in an archive storage class, so the bucket must restore the object first")

// Config locates a store.
type Config struct {
	// Endpoint is scheme://host[:port], or empty for Amazon S3.
	Endpoint string
	// Region is the region of the bucket. If it is empty, the server is asked.
	Region         string
	Bucket, Prefix string
	// If KeyID is empty, the store uses the IAM role that the process's environment provides: a web identity, a
	// container role or an instance role. Without one, requests are anonymous.
	KeyID, Secret, SessionToken string
	// CABundle is the path of a PEM file with certificate authorities to trust in addition to the system's, or empty.
	CABundle string
	// PartSize is the size of the parts of a transfer in bytes. If it is 0, it is 8 MiB.
	PartSize int
}

// Store is a prefix in a bucket. It is safe for concurrent use. A missing file is reported as fs.ErrNotExist.
type Store struct {
	cfg       Config
	client    *minio.Core
	transport *http.Transport
	responses *responseWatcher
	role      *role // nil if the credentials are those in cfg
}

// New returns a store. It does not use the network.
func New(cfg Config) (*Store, error) {
	scheme, host, ok := strings.Cut(cfg.Endpoint, "://")
	if !ok {
		scheme, host = "https", "s3.amazonaws.com"
	}
	transport, err := newTransport(cfg.CABundle)
	if err != nil {
		return nil, err
	}
	cfg.PartSize = cmp.Or(cfg.PartSize, defaultPartSize)
	s := &Store{cfg: cfg, transport: transport, responses: &responseWatcher{RoundTripper: transport}}
	keys := credentials.NewStaticV4(cfg.KeyID, cfg.Secret, cfg.SessionToken)
	if cfg.KeyID == "" {
		if s.role = findRole(cfg, transport); s.role != nil {
			keys = credentials.New(s.role)
		}
	}
	s.client, err = minio.NewCore(host, &minio.Options{
		Creds: keys, Region: cfg.Region, Secure: scheme == "https", Transport: s.responses, MaxRetries: libraryAttempts,
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func newTransport(caBundle string) (*http.Transport, error) {
	transport, err := minio.DefaultTransport(true)
	if err != nil || caBundle == "" {
		return transport, err
	}
	bundle, err := certs.ReadCertificates(caBundle)
	if err != nil {
		return nil, fmt.Errorf("could not read AWS_CA_BUNDLE: %w", err)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	for _, c := range bundle {
		roots.AddCert(c)
	}
	transport.TLSClientConfig.RootCAs = roots
	return transport, nil
}

// Close closes the idle connections.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

// dirKey returns the prefix of the keys in dir. If dir is empty, it returns the prefix of all keys.
func (s *Store) dirKey(dir string) string {
	return strings.TrimPrefix(path.Join(s.cfg.Prefix, dir)+"/", "/")
}

// translate returns an error that is fit for a log. It does not wrap err, because servers repeat
// credentials in their error responses.
func (s *Store) translate(err error) error {
	keys := &roleCredentials{Value: credentials.Value{AccessKeyID: s.cfg.KeyID, SecretAccessKey: s.cfg.Secret, SessionToken: s.cfg.SessionToken}}
	if s.role != nil {
		keys = s.role.latest.Load()
	}
	text := describe(err)
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		switch response.Code {
		case "NoSuchKey":
			return fs.ErrNotExist
		case "InvalidObjectState":
			return ErrColdStorage
		}
		text = fmt.Sprintf("%s (%s)", strings.TrimSuffix(text, "."), response.Code)
		if response.StatusCode == http.StatusForbidden && keys.AccessKeyID == "" {
			text += "; neither the URL nor the environment sets AWS_ACCESS_KEY_ID"
			if keys.missing != nil {
				text += "; " + keys.missing.Error()
			}
		}
	}
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[redacted]")
		}
	}
	return fmt.Errorf("%.500s", text)
}

// describe returns the text of an error without the URL of the request.
func describe(err error) string {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return err.Error() + "; set the environment variable AWS_CA_BUNDLE to trust a private certificate authority"
	}
	return err.Error()
}

// list returns the files and directories in dir. The keys are relative to dir, and those of directories end in a slash.
func (s *Store) list(ctx context.Context, dir string) (entries []fileInfo, err error) {
	prefix := s.dirKey(dir)
	err = s.request(ctx, func(ctx context.Context) error {
		entries = nil
		for object := range s.client.ListObjectsIter(ctx, s.cfg.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
			if object.Err != nil {
				return object.Err
			} else if len(entries) == maxListed {
				return fmt.Errorf("the prefix has more than %d entries", maxListed)
			}
			entries = append(entries, fileInfo{strings.TrimPrefix(object.Key, prefix), object.Size, object.LastModified})
		}
		return ctx.Err() // the iterator stops without an error when ctx is done
	})
	return entries, err
}

// Dirs returns the names of the directories.
func (s *Store) Dirs(ctx context.Context) (names []string, err error) {
	entries, err := s.list(ctx, "")
	for _, e := range entries {
		if name, isDir := strings.CutSuffix(e.name, "/"); isDir {
			names = append(names, name)
		}
	}
	return names, err
}

// Files returns the files in a directory.
func (s *Store) Files(ctx context.Context, dir string) (files []fs.FileInfo, err error) {
	entries, err := s.list(ctx, dir)
	for _, e := range entries {
		if e.name != "" && !strings.Contains(e.name, "/") {
			files = append(files, e)
		}
	}
	return files, err
}

// Remove removes a file, if it exists.
func (s *Store) Remove(ctx context.Context, dir, name string) error {
	return s.remove(ctx, s.dirKey(dir)+name)
}

func (s *Store) remove(ctx context.Context, key string) error {
	return s.request(ctx, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.cfg.Bucket, key, minio.RemoveObjectOptions{})
	})
}

// KeepsRemovedFiles reports whether the bucket has kept a file that this store has removed, because it has versioning.
func (s *Store) KeepsRemovedFiles() bool { return s.responses.markedDeleted.Load() }

// RemoveDir removes the unfinished uploads and the files of a directory.
func (s *Store) RemoveDir(ctx context.Context, dir string) error {
	err := s.request(ctx, func(ctx context.Context) error {
		// One page is enough, because a backup has few files open at a time.
		page, err := s.client.ListMultipartUploads(ctx, s.cfg.Bucket, s.dirKey(dir), "", "", "", 1000)
		for _, upload := range page.Uploads {
			if strings.HasPrefix(upload.Key, s.dirKey(dir)) {
				err = errors.Join(err, s.client.AbortMultipartUpload(ctx, s.cfg.Bucket, upload.Key, upload.UploadID))
			}
		}
		return err
	})
	files, listErr := s.Files(ctx, dir)
	if listErr != nil {
		return listErr
	}
	for _, f := range files {
		if err := s.Remove(ctx, dir, f.Name()); err != nil {
			return err
		}
	}
	// Servers that are built on a file system keep an empty directory until it is removed by its key.
	return errors.Join(err, s.remove(ctx, s.dirKey(dir)))
}

// fileInfo implements fs.FileInfo.
type fileInfo struct {
	name     string
	size     int64
	modified time.Time
}

func (f fileInfo) Name() string       { return f.name }
func (f fileInfo) Size() int64        { return f.size }
func (f fileInfo) ModTime() time.Time { return f.modified }
func (fileInfo) Mode() fs.FileMode    { return 0 }
func (fileInfo) IsDir() bool          { return false }
func (fileInfo) Sys() any             { return nil }
