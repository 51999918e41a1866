package offline

// WasEncrypted reports whether the saved data directory was encrypted, and whether the backup is. For a directory of
// 'grove backup follow' it needs the state that was reached.
func (s Source) WasEncrypted(reached *Reached) (atRest, backup bool) {
	if reached != nil && reached.base > 0 {
		s = s.base(reached.base)
	}
	content, closer, err := s.content()
	if err != nil {
		return false, false
	}
	defer closer.Close()
	head, err := readHead(content) // fails for a file of etcdctl
	return err == nil && head.FromEncrypted, err == nil && head.Encrypted != ""
}
