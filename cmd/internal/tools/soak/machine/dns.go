package machine

import (
	"encoding/binary"
	"io"
	"net"

	"golang.org/x/net/dns/dnsmessage"
)

// serveDNS answers one query in the framing of TCP.
func (s *State) serveDNS(conn net.Conn) {
	defer conn.Close()
	if s.DNSHangs {
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	var query dnsmessage.Message
	packed, err := io.ReadAll(io.LimitReader(conn, int64(size)))
	if err != nil || query.Unpack(packed) != nil || len(query.Questions) != 1 {
		return
	}
	if packed, err = s.answer(&query).Pack(); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...)) // the resolver may have gone
	}
}

func (s *State) answer(query *dnsmessage.Message) *dnsmessage.Message {
	reply := &dnsmessage.Message{Header: dnsmessage.Header{ID: query.ID, Response: true, Authoritative: true}, Questions: query.Questions}
	switch question := query.Questions[0]; {
	case !s.Address.Is4():
		reply.RCode = dnsmessage.RCodeServerFailure
	case question.Type == dnsmessage.TypeA:
		reply.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
			Body:   &dnsmessage.AResource{A: s.Address.As4()},
		}}
	}
	return reply
}
