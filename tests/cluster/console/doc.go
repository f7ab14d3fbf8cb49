// Package console tests the web console of a real cluster in headless Chromium.
//
// To look at the pages, or to renew the README's picture, let the test save screenshots after some minutes of traffic:
//
//	go test -tags cluster ./tests/cluster/console -run TestConsole -screenshots /tmp/console -warm-up 3m
package console
