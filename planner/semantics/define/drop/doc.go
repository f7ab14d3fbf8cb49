// Package drop binds statements that remove objects or rows, and follows their cascades.
//
// Every DROP collects its objects in a Builder, which finds their dependents in the same way for all kinds of objects.
package drop
