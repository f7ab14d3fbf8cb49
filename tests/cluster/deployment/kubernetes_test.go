package deployment

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// resource has the fields that the tests use, of all kinds of Kubernetes objects.
type resource struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		Selector map[string]any

		ClusterIP                string `yaml:"clusterIP"`
		PublishNotReadyAddresses bool   `yaml:"publishNotReadyAddresses"`
		Ports                    []struct {
			Port       string
			TargetPort string `yaml:"targetPort"`
		}

		MaxUnavailable int `yaml:"maxUnavailable"`

		Replicas             int
		ServiceName          string                        `yaml:"serviceName"`
		PodManagementPolicy  string                        `yaml:"podManagementPolicy"`
		VolumeClaimTemplates []struct{ Metadata metadata } `yaml:"volumeClaimTemplates"`
		Template             struct {
			Metadata metadata
			Spec     podSpec
		}
	}
}

type metadata struct {
	Name   string
	Labels map[string]any
}

type podSpec struct {
	TerminationGracePeriodSeconds int `yaml:"terminationGracePeriodSeconds"`
	Containers                    []container
	Volumes                       []struct {
		Name      string
		ConfigMap struct{ Name string } `yaml:"configMap"`
		Secret    struct {
			SecretName string `yaml:"secretName"`
		}
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   map[string]map[string]string `yaml:"valueFrom"`
	}
	Ports []struct {
		Name          string
		ContainerPort string `yaml:"containerPort"`
	}
	VolumeMounts []struct {
		Name      string
		MountPath string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Lifecycle struct {
		PreStop struct{ Exec struct{ Command []string } } `yaml:"preStop"`
	}
	LivenessProbe  probe `yaml:"livenessProbe"`
	ReadinessProbe probe `yaml:"readinessProbe"`
}

type probe struct {
	HTTPGet struct{ Path, Port, Scheme string } `yaml:"httpGet"`
}

// port returns the number of a named port, or "" if there is none.
func (c container) port(name string) string {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	return ""
}

// mountPath returns the path of a volume, or "" if it is not mounted.
func (c container) mountPath(volume string) string {
	for _, m := range c.VolumeMounts {
		if m.Name == volume {
			return m.MountPath
		}
	}
	return ""
}

func (c container) probeURL(p probe) *url.URL {
	return &url.URL{Scheme: strings.ToLower(p.HTTPGet.Scheme), Host: ":" + c.port(p.HTTPGet.Port), Path: p.HTTPGet.Path}
}

// readManifest returns the objects of the manifest under keys of the form "Kind/name".
func readManifest(t *testing.T) map[string]resource {
	objects := make(map[string]resource)
	for decoder := yaml.NewDecoder(strings.NewReader(readFile(t, "configs/kubernetes/ssmr.yaml"))); ; {
		var r resource
		err := decoder.Decode(&r)
		if errors.Is(err, io.EOF) {
			return objects
		}
		check(t, err)
		objects[r.Kind+"/"+r.Metadata.Name] = r
	}
}

func readKubernetes(t *testing.T) (d deployment) {
	objects := readManifest(t)
	set := objects["StatefulSet/ssmr"].Spec
	pod := set.Template.Spec
	c := pod.Containers[0]
	section, certCommands := guideSection(t, "Kubernetes")
	files := make(map[string]string)
	for _, v := range pod.Volumes {
		for name, text := range objects["ConfigMap/"+v.ConfigMap.Name].Data {
			files[c.mountPath(v.Name)+"/"+name] = text
		}
		if v.Secret.SecretName == find(t, section, `create secret generic (\S+)`) {
			d.makeCerts = certCommands + "cp " + strings.Join(findAll(t, section, `--from-file=(certs/\S+)`), " ") + " " + c.mountPath(v.Name)
		} else if v.Secret.SecretName != "" {
			key := find(t, section, `create secret generic `+v.Secret.SecretName+` --from-file=(\w+)=`)
			files[c.mountPath(v.Name)+"/"+key] = operatorPassword
		}
	}
	for i := range set.Replicas {
		name := fmt.Sprintf("ssmr-%d", i)
		n := node{
			host: name + "." + set.ServiceName, args: c.Args, env: imageEnvironment(t), files: files,
			volume: c.mountPath(set.VolumeClaimTemplates[0].Metadata.Name),
			live:   c.probeURL(c.LivenessProbe), ready: c.probeURL(c.ReadinessProbe),
			stopTimeout: time.Duration(pod.TerminationGracePeriodSeconds)*time.Second - c.stopDelay(t),
		}
		for _, p := range c.Ports {
			n.ports = append(n.ports, p.ContainerPort)
		}
		for _, e := range c.Env {
			if e.ValueFrom["fieldRef"]["fieldPath"] == "metadata.name" {
				e.Value = name
			}
			n.env = append(n.env, e.Name+"="+e.Value)
		}
		d.nodes = append(d.nodes, n)
	}
	return d
}

// stopDelay returns the part of the grace period that passes before SIGTERM.
func (c container) stopDelay(t *testing.T) time.Duration {
	return parseDuration(t, find(t, strings.Join(c.Lifecycle.PreStop.Exec.Command, " "), `^sleep (\d+)$`)+"s")
}

// Kubernetes removes a pod from the Service while it stops the pod, not before.
func TestPodsLeaveServiceBeforeTheyStop(t *testing.T) {
	if delay := readManifest(t)["StatefulSet/ssmr"].Spec.Template.Spec.Containers[0].stopDelay(t); delay < 5*time.Second {
		t.Errorf("a pod gets SIGTERM after %s, want at least 5s", delay)
	}
}

// No pod is ready until it has reached the others, so neither starting nor finding a pod may depend on readiness.
func TestPodsDoNotWaitForReadiness(t *testing.T) {
	objects := readManifest(t)
	set := objects["StatefulSet/ssmr"].Spec
	if set.PodManagementPolicy != "Parallel" {
		t.Errorf("podManagementPolicy is %q", set.PodManagementPolicy)
	}
	if peers := objects["Service/"+set.ServiceName].Spec; peers.ClusterIP != "None" || !peers.PublishNotReadyAddresses {
		t.Errorf("Service %q must be headless and publish pods that are not ready", set.ServiceName)
	}
	if objects["Service/ssmr"].Spec.PublishNotReadyAddresses {
		t.Error("clients are sent to pods that are not ready")
	}
}

func TestDisruptionBudgetKeepsMajority(t *testing.T) {
	objects := readManifest(t)
	if down, all := objects["PodDisruptionBudget/ssmr"].Spec.MaxUnavailable, objects["StatefulSet/ssmr"].Spec.Replicas; down < 1 || 2*down >= all {
		t.Errorf("%d of %d pods may be evicted", down, all)
	}
}

func TestObjectsReferToThePods(t *testing.T) {
	objects := readManifest(t)
	pods := objects["StatefulSet/ssmr"].Spec.Template
	for name, r := range objects {
		selector := r.Spec.Selector
		if labels, ok := selector["matchLabels"].(map[string]any); ok {
			selector = labels
		}
		if r.Kind != "ConfigMap" && !maps.Equal(selector, pods.Metadata.Labels) {
			t.Errorf("%s selects %v, but the pods have %v", name, selector, pods.Metadata.Labels)
		}
		for _, p := range r.Spec.Ports {
			if got := pods.Spec.Containers[0].port(p.TargetPort); got != p.Port {
				t.Errorf("%s forwards port %s to %q, which is port %q", name, p.Port, p.TargetPort, got)
			}
		}
	}
	_, _, cfg := readKubernetes(t).nodes[0].install(t, t.TempDir())
	if ports := objects["Service/ssmr"].Spec.Ports; len(ports) == 0 || ports[0].Port != portOf(cfg.Listen) {
		t.Errorf("the Service for clients has the ports %v, but the nodes listen on %s", ports, cfg.Listen)
	}
}
