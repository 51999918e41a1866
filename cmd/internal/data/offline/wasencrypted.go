package offline

// WasEncrypted reports whether a backup is encrypted, or was saved from an encrypted data folder. For a folder of
// 'grove backup follow' it needs the state that was reached.
func (s Source) WasEncrypted(reached *Reached) bool {
	if reached != nil && reached.base > 0 {
		s = s.base(reached.base)
	}
	content, closer, err := s.content()
	if err != nil {
		return false
	}
	defer closer.Close()
	head, err := readHead(content) // fails for a file of etcdctl
	return err == nil && (head.Encrypted != "" || head.FromEncrypted)
}
