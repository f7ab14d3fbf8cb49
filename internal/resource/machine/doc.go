// Package machine reads the memory and the CPU time that the operating system allows this process.
//
// The functions take the file system rooted at "/". They know Linux's control groups of versions 1 and 2.
package machine
