package usercache

import "io/fs"

// Windows gives each user a private LocalAppData, and new folders inherit its ACL.

func isPrivate(fs.FileInfo) bool { return true }

func isProtected(fs.FileInfo) bool { return true }
