// Package deployment tests "ssmr-server demo", and the files that deploy ssmr with Docker, systemd and Kubernetes.
//
// The tests do not need those platforms. They read from each file what its platform would run, and check it against
// the real configuration parser. With the tag cluster, they also start the servers on loopback, and run HAProxy
// in front of them.
package deployment
