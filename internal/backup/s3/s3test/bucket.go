// Package s3test is a bucket in memory for tests, with the limits and the failures of S3 that other servers lack.
package s3test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Bucket is an http.Handler for a bucket of any name. It checks no signatures. The zero value is an empty bucket.
type Bucket struct {
	// Versioned makes the bucket answer deletions with delete markers.
	Versioned bool

	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]map[int][]byte // the parts, by the key, which is also the ID of the upload
	cold    map[string]bool
}

// Keys returns the sorted keys of all objects.
func (b *Bucket) Keys() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.objects))
}

// Object returns the contents of an object.
func (b *Bucket) Object(key string) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.objects[key]
}

// Freeze moves an object to an archive storage class.
func (b *Bucket) Freeze(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cold[key] = true
}

// Fail writes an error response.
func Fail(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
}

func (b *Bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects, b.uploads, b.cold = make(map[string][]byte), make(map[string]map[int][]byte), make(map[string]bool)
	}
	_, key, _ := strings.Cut(r.URL.Path[1:], "/")
	query := r.URL.Query()
	w.Header().Set("ETag", `"tag"`)
	data, exists := b.objects[key]
	switch {
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case key == "" && query.Has("uploads"):
		fmt.Fprint(w, "<ListMultipartUploadsResult/>")
	case key == "":
		b.list(w, query.Get("prefix"))
	case query.Has("uploads"):
		b.uploads[key] = make(map[int][]byte)
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", key)
	case query.Has("uploadId"):
		b.continueUpload(w, key, query.Get("partNumber"), body)
	case r.Method == http.MethodPut:
		b.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		w.Header().Set("X-Amz-Delete-Marker", strconv.FormatBool(b.Versioned))
		w.WriteHeader(http.StatusNoContent)
	case !exists:
		Fail(w, http.StatusNotFound, "NoSuchKey")
	case b.cold[key] && r.Method == http.MethodGet:
		Fail(w, http.StatusForbidden, "InvalidObjectState")
	default:
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	}
}

// continueUpload stores a part, or completes the upload if number is empty.
func (b *Bucket) continueUpload(w http.ResponseWriter, key, number string, data []byte) {
	const maxParts = 10_000
	parts := b.uploads[key]
	switch n, _ := strconv.Atoi(number); {
	case parts == nil:
		Fail(w, http.StatusNotFound, "NoSuchUpload")
	case n > maxParts:
		Fail(w, http.StatusBadRequest, "InvalidArgument")
	case n > 0:
		parts[n] = data
	default:
		var whole []byte
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			whole = append(whole, parts[n]...)
		}
		b.objects[key] = whole
		delete(b.uploads, key)
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	}
}

func (b *Bucket) list(w io.Writer, prefix string) {
	fmt.Fprint(w, "<ListBucketResult>")
	var previous string
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		rest, matches := strings.CutPrefix(key, prefix)
		switch dir, _, nested := strings.Cut(rest, "/"); {
		case !matches:
		case !nested:
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", key, len(b.objects[key]), time.Now().UTC().Format(time.RFC3339))
		case dir != previous:
			fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s%s/</Prefix></CommonPrefixes>", prefix, dir)
			previous = dir
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}
