// Package geofn implements the functions and operators of the geometric type point. Functions returns their definitions.
package geofn
