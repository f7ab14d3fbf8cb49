package backup

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The parameters of an s3:// URL have the names of the environment variables that they override.
const (
	paramEndpoint = "AWS_ENDPOINT_URL"
	paramRegion   = "AWS_REGION"
	paramKeyID    = "AWS_ACCESS_KEY_ID"
	paramSecret   = "AWS_SECRET_ACCESS_KEY"
	paramToken    = "AWS_SESSION_TOKEN"
)

// paramKeyFile names the file with the keys for encryption. Any URL can have it.
const paramKeyFile = "KEY_FILE"

var (
	paramNames    = []string{paramEndpoint, paramRegion, paramKeyID, paramSecret, paramToken, paramKeyFile}
	bucketPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	regionPattern = regexp.MustCompile(`^[A-Za-z0-9_-]{0,64}$`)
)

// URL is the address of a destination. It has one of these forms:
//
//	file:///absolute/path
//	s3://bucket/prefix?AWS_ENDPOINT_URL=https://host:port&AWS_REGION=...
//
// An s3:// URL also accepts AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN. All
// parameters are optional and default to the environment variables of the same names.
//
// With KEY_FILE=/absolute/path, either form encrypts and decrypts all files. The URL never contains the key itself.
//
// Printing or logging a URL never shows its credentials. The zero URL prints as "".
type URL struct {
	bucket   string // empty for file://
	path     string // the directory, or the key prefix without leading and trailing slashes
	endpoint string
	region   string
	keyFile  string
	// credentials is nil if the URL has none. It is a function because fmt does not call String on
	// an unexported field, and would print the contents of a struct.
	credentials func() credentials
}

type credentials struct{ keyID, secret, token string }

// ParseURL parses the URL of a destination. Its errors do not quote text, which may hold credentials.
func ParseURL(text string) (URL, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	var u URL
	var err error
	switch strings.ToLower(scheme) {
	case "file":
		u, err = parseFileURL(rest)
	case "s3":
		u, err = parseS3URL(rest)
	default:
		err = errors.New("it must start with file:// or s3://")
	}
	if err == nil && strings.Contains(strings.ToUpper(u.path), paramKeyFile+"=") { // the files would not be encrypted
		err = fmt.Errorf("%s must follow a question mark", paramKeyFile)
	}
	if err != nil {
		return URL{}, fmt.Errorf("invalid backup URL: %w", err)
	}
	return u, nil
}

func parseFileURL(rest string) (URL, error) {
	if !strings.HasPrefix(rest, "/") {
		return URL{}, errors.New("the path must be absolute, as in file:///var/backups/ssmr")
	}
	location, query, hasQuery := strings.Cut(rest, "?")
	if hasQuery && (!strings.HasPrefix(strings.ToUpper(query), paramKeyFile+"=") || strings.Contains(query, "&")) {
		return URL{}, errors.New("a file:// URL has no parameters other than " + paramKeyFile)
	}
	params, err := parseParams(query)
	if err != nil {
		return URL{}, err
	}
	dir, err := unescape(location)
	return URL{path: path.Clean(dir), keyFile: params[paramKeyFile]}, err
}

func parseS3URL(rest string) (URL, error) {
	location, query, _ := strings.Cut(rest, "?")
	if strings.ContainsAny(location, "@&") || strings.Contains(strings.ToUpper(location), paramSecret) {
		return URL{}, fmt.Errorf("credentials must follow a question mark, as in s3://bucket/prefix?%s=ID&%s=SECRET", paramKeyID, paramSecret)
	}
	bucket, prefix, _ := strings.Cut(location, "/")
	if !bucketPattern.MatchString(bucket) {
		return URL{}, errors.New("a bucket name consists of 3 to 63 lower-case letters, digits, dots and hyphens")
	}
	prefix, err := unescape(prefix)
	if err != nil {
		return URL{}, err
	}
	params, err := parseParams(query)
	if err != nil {
		return URL{}, err
	}
	u := URL{bucket: bucket, path: path.Clean("/" + prefix)[1:], region: params[paramRegion], keyFile: params[paramKeyFile]}
	if !regionPattern.MatchString(u.region) {
		return URL{}, fmt.Errorf("%s is not the name of a region", paramRegion)
	}
	if u.endpoint, err = parseEndpoint(params[paramEndpoint]); err != nil {
		return URL{}, err
	}
	if c := (credentials{params[paramKeyID], params[paramSecret], params[paramToken]}); c != (credentials{}) {
		if c.keyID == "" || c.secret == "" {
			return URL{}, fmt.Errorf("%s and %s must be given together", paramKeyID, paramSecret)
		}
		u.credentials = func() credentials { return c }
	}
	return u, nil
}

// parseParams differs from url.ParseQuery in that it keeps plus signs, which are common in secret keys.
func parseParams(query string) (map[string]string, error) {
	params := map[string]string{}
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, escaped, _ := strings.Cut(pair, "=")
		name = strings.ToUpper(name)
		if !slices.Contains(paramNames, name) {
			return nil, fmt.Errorf("unknown parameter; the parameters are %s", strings.Join(paramNames, ", "))
		}
		if _, repeated := params[name]; repeated {
			return nil, fmt.Errorf("%s is given twice", name)
		}
		value, err := unescape(escaped)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if name == paramKeyFile && !strings.HasPrefix(value, "/") { // an empty value must not turn encryption off
			return nil, fmt.Errorf("%s must be the absolute path of a file", paramKeyFile)
		}
		params[name] = value
	}
	return params, nil
}

var endpointPattern = regexp.MustCompile(`^(https?://(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?)/?$`)

// parseEndpoint returns text in the form scheme://host[:port], or "" if text is empty.
func parseEndpoint(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	match := endpointPattern.FindStringSubmatch(text)
	if match == nil {
		return "", fmt.Errorf("%s must have the form https://host:port or http://host:port", paramEndpoint)
	}
	return match[1], nil
}

func unescape(text string) (string, error) {
	plain, err := url.PathUnescape(text)
	if err != nil {
		return "", errors.New("a percent sign must be followed by two hexadecimal digits")
	}
	if strings.ContainsFunc(plain, func(r rune) bool { return r < ' ' }) {
		return "", errors.New("control characters are not allowed")
	}
	return plain, nil
}

// IsZero reports whether u is the zero URL, which names no destination.
func (u URL) IsZero() bool { return u.bucket == "" && u.path == "" }

// IsLocal reports whether u is a file:// URL.
func (u URL) IsLocal() bool { return u.bucket == "" && u.path != "" }

// HasCredentials reports whether String omits a part of u.
func (u URL) HasCredentials() bool { return u.credentials != nil }

// String returns the URL without its credentials.
func (u URL) String() string { return u.format(credentials{}) }

// WithCredentials returns the whole URL, for passing it to another process. Do not log the result.
func (u URL) WithCredentials() string {
	if u.credentials == nil {
		return u.String()
	}
	return u.format(u.credentials())
}

func (u URL) format(c credentials) string {
	escapedPath := strings.NewReplacer("@", "%40", "&", "%26").Replace((&url.URL{Path: u.path}).EscapedPath())
	var text string
	switch {
	case u.IsZero():
		return ""
	case u.IsLocal():
		text = "file://" + escapedPath
	default:
		text = strings.TrimSuffix("s3://"+u.bucket+"/"+escapedPath, "/")
	}
	separator := "?"
	escape := strings.NewReplacer("%", "%25", "&", "%26")
	for i, value := range []string{u.endpoint, u.region, c.keyID, c.secret, c.token, u.keyFile} {
		if value != "" {
			text += separator + paramNames[i] + "=" + escape.Replace(value)
			separator = "&"
		}
	}
	return text
}

// MarshalText returns the URL without its credentials, for JSON and structured logs.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// withDefaults fills in the parameters that u lacks from the environment. Credentials are never
// combined from both sources.
func (u URL) withDefaults(getenv func(string) string) (URL, error) {
	u.region = cmp.Or(u.region, getenv(paramRegion), getenv("AWS_DEFAULT_REGION"))
	var err error
	if u.endpoint, err = parseEndpoint(cmp.Or(u.endpoint, getenv(paramEndpoint+"_S3"), getenv(paramEndpoint))); err != nil {
		return URL{}, err
	}
	if u.credentials == nil {
		c := credentials{getenv(paramKeyID), getenv(paramSecret), getenv(paramToken)}
		u.credentials = func() credentials { return c }
	}
	return u, nil
}
