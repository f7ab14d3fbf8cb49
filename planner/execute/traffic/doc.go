// Package traffic counts which placement groups a node's clients access most often.
package traffic
