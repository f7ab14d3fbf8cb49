package configs

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

func setJoin(c *Config, raw any) error {
	c.Join = nil
	list, ok := raw.([]any)
	if text, isText := raw.(string); isText && text != "" {
		for part := range strings.SplitSeq(text, ",") {
			list = append(list, strings.TrimSpace(part))
		}
	} else if !ok && !isText && raw != nil {
		return errInvalidValue
	}
	for _, item := range list {
		var address string
		if err := setAddress(&address, item); err != nil {
			return err
		}
		c.Join = append(c.Join, address)
	}
	return nil
}

func formatJoin(c *Config) string { return jsonText(append([]string{}, c.Join...)) }

const maxLabels = 16

var labelText = regexp.MustCompile(`^[\w.-]{1,63}$`)

func setLabels(c *Config, raw any) error {
	labels := make(map[string]string)
	if node, ok := raw.(*yaml.Node); ok && node.Kind == yaml.ScalarNode {
		raw = node.Value
	}
	if text, ok := raw.(string); !ok {
		if err := decodeMap(&labels, raw); err != nil {
			return err
		}
	} else if text != "" {
		for part := range strings.SplitSeq(text, ",") {
			name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
			if _, found := labels[name]; found {
				return fmt.Errorf("label %q is listed twice", name)
			}
			labels[name] = value
		}
	}
	for name, value := range labels {
		if !labelText.MatchString(name) || !labelText.MatchString(value) {
			return errInvalidValue
		}
	}
	if len(labels) > maxLabels {
		return fmt.Errorf("a node can have at most %d labels", maxLabels)
	}
	c.Labels = labels
	return nil
}

func formatLabels(c *Config) string {
	if len(c.Labels) == 0 {
		return "{}"
	}
	return jsonText(c.Labels)
}

// localNodeName matches the names for which applyLocalDefaults has ports. The client port of n9 would be the cluster
// port of n1.
var localNodeName = regexp.MustCompile(`^n[2-8]$`)

// applyLocalDefaults gives a node that joins a cluster on the same machine default ports and a default data directory
// that the other nodes do not have. They are the same as in the sample files cluster-n2.yaml and cluster-n3.yaml.
func (c *Config) applyLocalDefaults(sources map[string]string) {
	if len(c.Join) == 0 || !localNodeName.MatchString(string(c.Node)) || slices.ContainsFunc(c.Join, func(a string) bool { return !isLoopback(a) }) {
		return
	}
	offset := int(c.Node[1] - '1')
	set := func(name string, field *string, value string) {
		if sources[name] == "" {
			*field = value
		}
	}
	address := func(first int) string { return fmt.Sprintf("127.0.0.1:%d", first+offset) }
	set("data-dir", &c.DataDir, c.DataDir+"-"+string(c.Node))
	set("listen", &c.Listen, address(5433))
	set(httpListen, &c.HTTPListen, address(8433))
	if c.ClusterAddress() == "" {
		c.Cluster.Listen = address(5441)
	}
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// validateClusterAddress checks the cluster address of a node that is not in cluster.nodes.
func (c *Config) validateClusterAddress() error {
	address, name := c.ClusterAddress(), "cluster.listen"
	if c.Cluster.Advertise != "" {
		name = "cluster.advertise"
	}
	switch host, port, _ := net.SplitHostPort(address); {
	case address == "":
	case host == "" || net.ParseIP(host).IsUnspecified():
		return fmt.Errorf(`setting %q: other nodes cannot connect to %s; set "cluster.advertise" to this machine's name or address, with the port`, name, address)
	case port == "0":
		return fmt.Errorf(`setting %q: address %q needs a fixed port`, name, address)
	case address == c.Listen:
		return fmt.Errorf(`setting "listen": %s is already the cluster port; choose a different address for clients`, c.Listen)
	}
	return nil
}
