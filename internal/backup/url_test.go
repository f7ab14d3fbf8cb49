package backup

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

const testCredentials = "AWS_ACCESS_KEY_ID=HIDDEN&AWS_SECRET_ACCESS_KEY=HIDDEN+/%26&AWS_SESSION_TOKEN=HIDDEN=="

var validURLs = map[string]string{
	"file:///var/backups/../b/": "file:///var/b",
	"FILE:///my backups":        "file:///my%20backups",
	"s3://bucket":               "s3://bucket",
	"s3://bucket//a/b/?aws_region=eu-west-1&AWS_ENDPOINT_URL=http%3A%2F%2F[::1]:8333/": "s3://bucket/a/b?AWS_ENDPOINT_URL=http://[::1]:8333&AWS_REGION=eu-west-1",
	"s3://bucket/a?" + testCredentials:                                                 "s3://bucket/a",
}

func TestURLPrintsNoCredentials(t *testing.T) {
	for text, want := range validURLs {
		u := must(ParseURL(text))
		if u.String() != want {
			t.Errorf("%s prints as %s, want %s", text, u, want)
		}
		var out bytes.Buffer
		nested := struct{ u URL }{u}
		fmt.Fprintf(&out, "%v %+v %#v %q %+v %#v", u, &u, u, u, nested, nested)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "url", u)
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "url", u)
		if strings.Contains(out.String(), "HIDDEN") {
			t.Errorf("credentials were printed: %s", &out)
		}
	}
}

func TestInvalidURLs(t *testing.T) {
	for text, want := range map[string]string{
		"/var/HIDDEN":                        "must start with",
		"gs://b?" + testCredentials:          "must start with",
		"file://relative/path":               "must be absolute",
		"file:///a?" + testCredentials:       "no parameters",
		"file:///a%00":                       "control characters",
		"s3://HIDDEN:HIDDEN@bucket/a":        "question mark",
		"s3://hidden/HIDDEN@bucket/a":        "question mark",
		"s3://bucket/a&" + testCredentials:   "question mark",
		"s3://HIDDEN":                        "bucket name",
		"s3://bucket?HIDDEN=1":               "unknown parameter",
		"s3://bucket?AWS_SESSION_TOKEN=%HID": "percent sign",

		"s3://bucket/AWS_SECRET_ACCESS_KEY=HIDDEN":              "question mark",
		"s3://bucket?AWS_ACCESS_KEY_ID=HIDDEN":                  "together",
		"s3://bucket?AWS_REGION=a&AWS_REGION=b":                 "twice",
		"s3://bucket?AWS_REGION=a;AWS_SECRET_ACCESS_KEY=HIDDEN": "region",
		"s3://bucket?AWS_ENDPOINT_URL=http://a:HIDDEN@host":     "must have the form",
	} {
		_, err := ParseURL(text)
		if wantError(t, err, nil, want); err != nil && strings.Contains(err.Error(), "HID") {
			t.Errorf("the error shows credentials: %v", err)
		}
	}
}

func TestEnvironmentSuppliesDefaults(t *testing.T) {
	env := map[string]string{paramKeyID: "id", paramSecret: "a+b", paramToken: "t", "AWS_DEFAULT_REGION": "r", paramEndpoint: "http://h"}
	for text, want := range map[string]string{
		"s3://bucket": "s3://bucket?AWS_ENDPOINT_URL=http://h&AWS_REGION=r&AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=a+b&AWS_SESSION_TOKEN=t",
		"s3://bucket?AWS_REGION=own&AWS_ACCESS_KEY_ID=x&AWS_SECRET_ACCESS_KEY=y": "s3://bucket?AWS_ENDPOINT_URL=http://h&AWS_REGION=own&AWS_ACCESS_KEY_ID=x&AWS_SECRET_ACCESS_KEY=y",
	} {
		if got := must(must(ParseURL(text)).withDefaults(func(name string) string { return env[name] })).WithCredentials(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzURL(f *testing.F) {
	for text := range validURLs {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		u, err := ParseURL(text)
		if err != nil {
			return
		}
		again, err := ParseURL(u.WithCredentials())
		if err != nil || again.path != u.path || again.WithCredentials() != u.WithCredentials() {
			t.Errorf("%q became %q and then %q: %v", text, u.WithCredentials(), again.WithCredentials(), err)
		}
	})
}
