package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

const (
	defaultPartSize = 8 << 20
	maxParts        = 10_000 // the limit of S3
	// DefaultMaxFileSize is the result of Store.MaxFileSize for the default size of parts.
	DefaultMaxFileSize = maxParts * defaultPartSize
	// smallFileSize is the size up to which an upload does not allocate a whole part.
	smallFileSize = 512 << 10
)

// MaxFileSize returns the size of the largest file that the store can write.
func (s *Store) MaxFileSize() int64 { return maxParts * int64(s.cfg.PartSize) }

// Create starts a file, which appears atomically when Close succeeds. If ctx is done by then, the
// file does not appear, and the parts that were already uploaded stay until RemoveDir is called.
func (s *Store) Create(ctx context.Context, dir, name string) (io.WriteCloser, error) {
	return &upload{ctx: ctx, store: s, key: s.dirKey(dir) + name}, ctx.Err()
}

// upload sends a small file in one request, and a larger one as a multipart upload.
type upload struct {
	ctx     context.Context
	store   *Store
	key     string
	pending []byte
	id      string // of the multipart upload; empty until the first part is full
	parts   []minio.CompletePart
	size    int64 // of parts
}

func (u *upload) Write(p []byte) (written int, err error) {
	partSize := u.store.cfg.PartSize
	for written < len(p) {
		if len(u.parts) == maxParts {
			return written, fmt.Errorf("the file is larger than %d bytes", u.store.MaxFileSize())
		}
		n := min(len(p)-written, partSize-len(u.pending))
		if len(u.pending) > 0 && len(u.pending)+n > smallFileSize && cap(u.pending) < partSize { // grow once, instead of in steps
			u.pending = append(make([]byte, 0, partSize), u.pending...)
		}
		u.pending = append(u.pending, p[written:written+n]...)
		written += n
		if len(u.pending) == partSize {
			if err := u.store.request(u.ctx, u.sendPart); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

// digests returns the checksums with which the server verifies the pending bytes.
func (u *upload) digests() (md5Base64, sha256Hex string) {
	md5Sum, sha256Sum := md5.Sum(u.pending), sha256.Sum256(u.pending)
	return base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(sha256Sum[:])
}

func (u *upload) sendPart(ctx context.Context) (err error) {
	client, bucket := u.store.client, u.store.cfg.Bucket
	if u.id == "" {
		if u.id, err = client.NewMultipartUpload(ctx, bucket, u.key, minio.PutObjectOptions{}); err != nil {
			return err
		}
	}
	number := len(u.parts) + 1
	options := minio.PutObjectPartOptions{DisableContentSha256: true} // no chunked signature, which some servers lack
	options.Md5Base64, options.Sha256Hex = u.digests()
	part, err := client.PutObjectPart(ctx, bucket, u.key, u.id, number, bytes.NewReader(u.pending), int64(len(u.pending)), options)
	if err != nil {
		return err
	}
	u.parts = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	u.size += int64(len(u.pending))
	u.pending = u.pending[:0]
	if number == maxParts { // a full file may stay open for long, so release its buffer
		u.pending = nil
	}
	return nil
}

func (u *upload) Close() error {
	if err := u.ctx.Err(); err != nil {
		return err
	}
	if u.id == "" {
		return u.store.request(u.ctx, u.sendWhole)
	}
	if len(u.pending) > 0 {
		if err := u.store.request(u.ctx, u.sendPart); err != nil {
			return err
		}
	}
	return u.store.request(u.ctx, u.complete)
}

func (u *upload) sendWhole(ctx context.Context) error {
	md5Base64, sha256Hex := u.digests()
	options := minio.PutObjectOptions{DisableContentSha256: true}
	_, err := u.store.client.PutObject(ctx, u.store.cfg.Bucket, u.key, bytes.NewReader(u.pending), int64(len(u.pending)), md5Base64, sha256Hex, options)
	return err
}

// complete joins the parts. If the upload no longer exists, an earlier attempt may have succeeded and lost its response.
func (u *upload) complete(ctx context.Context) error {
	client, bucket := u.store.client, u.store.cfg.Bucket
	_, err := client.CompleteMultipartUpload(ctx, bucket, u.key, u.id, u.parts, minio.PutObjectOptions{})
	if minio.ToErrorResponse(err).Code != "NoSuchUpload" {
		return err
	}
	switch info, failure := client.StatObject(ctx, bucket, u.key, minio.StatObjectOptions{}); {
	case failure == nil && info.Size == u.size:
		return nil
	case isTransient(failure):
		return failure
	}
	return err
}

// Open returns the contents of a file. ctx applies to all reads.
func (s *Store) Open(ctx context.Context, dir, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, store: s, key: s.dirKey(dir) + name}
	err := s.request(ctx, func(ctx context.Context) error {
		info, err := s.client.StatObject(ctx, s.cfg.Bucket, d.key, minio.StatObjectOptions{})
		d.size = info.Size
		if err == nil && d.size < 0 {
			return fmt.Errorf("the server did not report the size of %q", d.key)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	d.buffer = make([]byte, min(d.size, int64(s.cfg.PartSize)))
	return io.NopCloser(d), nil
}

// download reads a file with one range request for each part.
type download struct {
	ctx          context.Context
	store        *Store
	key          string
	offset, size int64 // offset is the start of the next part
	buffer       []byte
	unread       []byte
}

func (d *download) Read(p []byte) (int, error) {
	if len(d.unread) == 0 {
		if d.offset == d.size {
			d.buffer, d.unread = nil, nil // the caller may open another file before it closes this one
			return 0, io.EOF
		}
		if err := d.store.request(d.ctx, d.receivePart); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

func (d *download) receivePart(ctx context.Context) error {
	part := d.buffer[:min(d.size-d.offset, int64(len(d.buffer)))]
	var options minio.GetObjectOptions
	if err := options.SetRange(d.offset, d.offset+int64(len(part))-1); err != nil {
		return err
	}
	body, _, _, err := d.store.client.GetObject(ctx, d.store.cfg.Bucket, d.key, options)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, part); err != nil {
		return fmt.Errorf("%w: %w", errInterrupted, err)
	}
	d.offset += int64(len(part))
	d.unread = part
	return nil
}
