package transport

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/format"
)

// Two nodes can connect if they accept a common format version. A connection does not have a version of its own,
// because later versions only add to the formats, and the cluster's version says which additions may be used.

// versionSeparator precedes the caller's highest version in the purpose of a handshake, whose layout cannot gain a
// field. Both are omitted if the caller accepts only one version.
const versionSeparator = "^"

func joinVersions(purpose string, versions format.Range) string {
	if versions.Max == versions.Min {
		return purpose
	}
	return purpose + versionSeparator + strconv.Itoa(versions.Max)
}

func splitVersions(text string, lowest int) (purpose string, versions format.Range) {
	purpose, suffix, _ := strings.Cut(text, versionSeparator)
	highest, _ := strconv.Atoi(suffix) // 0 if it is absent
	return purpose, format.Range{Min: lowest, Max: max(lowest, highest)}
}

// RequireVersion makes new connections fail if the peer does not support the given format version or a later one.
func (t *Transport) RequireVersion(version int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.versions.Min = max(t.versions.Min, version)
}

func (t *Transport) acceptedVersions() format.Range {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.versions
}

// versionMismatch returns the reason for rejecting a caller that has no version in common with this node. Both nodes
// log it, so it identifies each node by name.
func (t *Transport) versionMismatch(h handshakeRequest) string {
	own, older := t.acceptedVersions(), h.from
	if own.Max < h.versions.Min {
		older = t.cfg.Node
	}
	return fmt.Sprintf("format versions do not match: node %q has %s, node %q has %s; upgrade ssmr-server on node %q", h.from, h.versions, t.cfg.Node, own, older)
}
