package datum

import (
	"bytes"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// An inet or cidr is stored as the following bytes, which sort in PostgreSQL's order of networks:
//
//	family (4 or 6), address with the host bits cleared, prefix length, host bits
//
// The host bits are omitted if they are all 0, as in every cidr. A macaddr is stored as its six bytes.

// NewInet returns an inet value. If p has no host bits set, the result is also a valid cidr.
func NewInet(p netip.Prefix) Datum {
	family, network := byte(6), p.Masked().Addr().AsSlice()
	if p.Addr().Is4() {
		family = 4
	}
	b := make([]byte, 0, 2+2*len(network))
	b = append(append(append(b, family), network...), byte(p.Bits()))
	host := p.Addr().AsSlice()
	for i := range host {
		host[i] ^= network[i]
	}
	if bytes.Trim(host, "\x00") != nil {
		b = append(b, host...)
	}
	return NewBytes(b)
}

// Inet returns the address and prefix length of an inet or cidr.
func (d Datum) Inet() netip.Prefix {
	size := 16
	if strings.HasPrefix(d.s, "\x04") {
		size = 4
	}
	if d.kind != KindBytes || len(d.s) != 2+size && len(d.s) != 2+2*size {
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	address := []byte(d.s[1 : 1+size])
	for i, c := range []byte(d.s[2+size:]) {
		address[i] |= c
	}
	a, _ := netip.AddrFromSlice(address)
	return netip.PrefixFrom(a, min(int(d.s[1+size]), 8*size))
}

// appendNetwork appends the text of an inet or cidr. The prefix length is omitted for an inet that is a single host.
func appendNetwork(dst []byte, d Datum, t Type, _ WorkMeter) []byte {
	p := d.Inet()
	dst = append(dst, HostText(p.Addr())...)
	if t.OID == Inet.OID && p.IsSingleIP() {
		return dst
	}
	return strconv.AppendInt(append(dst, '/'), int64(p.Bits()), 10)
}

// HostText formats an address as PostgreSQL does. An IPv6 address in which only the last four bytes are set ends in
// dotted IPv4 notation.
func HostText(a netip.Addr) string {
	if b := a.As16(); a.Is6() && [12]byte(b[:12]) == [12]byte{} && (b[12] != 0 || b[13] != 0) {
		return "::" + netip.AddrFrom4([4]byte(b[12:])).String()
	}
	return a.String()
}

func parseNetwork(s string, t Type, _ *Format) (Datum, error) {
	address, mask, masked := strings.Cut(s, "/")
	var a netip.Addr
	var ok bool
	bits := 128
	if strings.Contains(address, ":") {
		var err error
		a, err = netip.ParseAddr(address)
		ok = err == nil && a.Zone() == ""
	} else {
		a, bits, ok = parseIPv4(address, masked, t.OID == CIDR.OID)
	}
	if masked {
		n, err := strconv.ParseUint(mask, 10, 8)
		ok, bits = ok && err == nil && int(n) <= a.BitLen(), int(n)
	}
	if !ok {
		return Datum{}, errSyntax
	}
	p := netip.PrefixFrom(a, bits)
	if t.OID == CIDR.OID && p != p.Masked() {
		return Datum{}, pgerror.New(pgerror.InvalidTextRepresentation, "invalid cidr value: \"%s\"", s).
			WithDetail("Value has bits set to right of mask.")
	}
	return NewInet(p), nil
}

// parseIPv4 parses up to four octets. Missing octets are 0, and are allowed only with an explicit mask or in a
// cidr. The default prefix length of a cidr covers the given octets or the address's class, whichever is longer.
func parseIPv4(s string, masked, cidr bool) (a netip.Addr, bits int, ok bool) {
	var b [4]byte
	n := 0
	for part := range strings.SplitSeq(s, ".") {
		v, err := strconv.ParseUint(part, 10, 8)
		if err != nil || n == len(b) {
			return a, 0, false
		}
		b[n], n = byte(v), n+1
	}
	bits = 32
	if cidr {
		switch {
		case b[0] >= 240:
		case b[0] >= 224:
			bits = 8
		case b[0] >= 192:
			bits = 24
		case b[0] >= 128:
			bits = 16
		default:
			bits = 8
		}
		if bits = max(bits, 8*n); bits == 8 && b[0] == 224 {
			bits = 4
		}
	}
	return netip.AddrFrom4(b), bits, n == len(b) || masked || cidr
}

func appendMAC(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	for i, c := range []byte(d.s) {
		if i > 0 {
			dst = append(dst, ':')
		}
		dst = append(dst, hexDigits[c>>4], hexDigits[c&15])
	}
	return dst
}

// parseMAC parses a MAC address. It accepts six octets separated by colons or hyphens, or twelve hex digits that
// are optionally split into two or three equal blocks.
func parseMAC(s string, _ Type, _ *Format) (Datum, error) {
	body := trimSpace(s)
	if pairs := strings.FieldsFunc(body, func(c rune) bool { return c == ':' || c == '-' }); len(pairs) == 6 {
		for i, p := range pairs {
			if len(p) == 1 {
				pairs[i] = "0" + p
			}
			if len(p) > 2 && strings.Trim(p, "0123456789abcdefABCDEF") == "" {
				return Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "invalid octet value in \"macaddr\" value: \"%s\"", s)
			}
		}
		if strings.Count(body, ":") == 5 || strings.Count(body, "-") == 5 {
			body = strings.Join(pairs, "")
		}
	} else if len(body) == 13 && (body[6] == ':' || body[6] == '-') {
		body = body[:6] + body[7:]
	} else if len(body) == 14 && body[4] == body[9] && (body[4] == '.' || body[4] == '-') {
		body = body[:4] + body[5:9] + body[10:]
	}
	if len(body) != 12 {
		return Datum{}, errSyntax
	}
	var b [6]byte
	for i := range b {
		high, low := hexValue(body[2*i]), hexValue(body[2*i+1])
		if high > 15 || low > 15 {
			return Datum{}, errSyntax
		}
		b[i] = high<<4 | low
	}
	return NewBytes(b[:]), nil
}

// Address family codes in the binary format.
const (
	binaryIPv4 = 2
	binaryIPv6 = 3
)

// appendNetworkBinary appends the family, the prefix length, an is-cidr flag, the address length and the address.
func appendNetworkBinary(dst []byte, d Datum, t Type, _ WorkMeter) []byte {
	p, family, cidr := d.Inet(), byte(binaryIPv6), byte(0)
	if p.Addr().Is4() {
		family = binaryIPv4
	}
	if t.OID == CIDR.OID {
		cidr = 1
	}
	dst = append(dst, family, byte(p.Bits()), cidr, byte(p.Addr().BitLen()/8))
	return append(dst, p.Addr().AsSlice()...)
}

func parseNetworkBinary(b []byte, t Type, _ *Format) (Datum, error) {
	bad := func(what string) (Datum, error) {
		return Datum{}, pgerror.New(pgerror.InvalidBinaryRepresentation, "invalid %s in external \"%s\" value", what, t)
	}
	if len(b) < 4 {
		return Datum{}, shortMessage()
	}
	size := 4
	switch b[0] {
	case binaryIPv4:
	case binaryIPv6:
		size = 16
	default:
		return bad("address family")
	}
	switch {
	case int(b[1]) > 8*size:
		return bad("bits")
	case int(b[3]) != size:
		return bad("length")
	}
	if err := checkLength(b, 4+size); err != nil {
		return Datum{}, err
	}
	a, _ := netip.AddrFromSlice(b[4:])
	p := netip.PrefixFrom(a, int(b[1]))
	if t.OID == CIDR.OID && p != p.Masked() {
		return Datum{}, pgerror.New(pgerror.InvalidBinaryRepresentation, "invalid external \"cidr\" value").
			WithDetail("Value has bits set to right of mask.")
	}
	return NewInet(p), nil
}
