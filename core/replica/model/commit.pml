/*
 * A model of the rules by which Grove commits an entry, for the model checker spin. .ci/model runs it, and the manual's design
 * page says what it covers.
 *
 * Bounds, set with -D:
 *   SERVERS   at most 4
 *   VOTERS    the first member list has the servers 0 to VOTERS-1; the others can be added
 *   TERMS     terms with a leader, at least 2
 *   ENTRIES   entries in a log, after the first member list
 *   CHANGES   member lists in a log, after the first one
 *
 * Each of these takes a fix or a rule out:
 *   HEARTBEAT_RACE    raft handles a heartbeat beside its main goroutine
 *   COMMIT_TO_END     a follower commits up to the end of its own log
 *   EARLY_LISTS       the leader sends a member list before it has written it
 *   NO_CAMPAIGN       a server without a vote in its newest member list never campaigns
 *   COUNT_UNWRITTEN   the leader counts itself for an entry that it is still writing
 *   COUNT_OLD_TERMS   the leader commits an entry of an earlier term by counting its copies (the paper's figure 8)
 *
 * With LEADER_STAYS no leader removes itself. That separates the fault of EARLY_LISTS from that of NO_CAMPAIGN.
 *
 * These simplifications keep the search small:
 *   - There are no messages. A leader only appends to its log, so the model keeps what the leader of each term has sent, and any
 *     server may receive that at any later time, or never. This includes loss, delay and repetition, and observers and removed
 *     members that still get entries. A message has at most one entry; a longer one equals several in a row.
 *   - A leader learns of an acknowledgement at once. A later commit would only allow fewer steps, and promise less.
 *   - A crashed leader is one that takes no further step in its term. It loses the entry that it was writing.
 *   - An election is one step. Failed elections, and other steps that only raise a term, are left out: they only forbid steps.
 */

/* A set of servers is a bit mask. */
#define has(set, s)       (((set) >> (s)) & 1)
#define size(set)         (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3))
#define majority(set, of) (2 * size((set) & (of)) > size(of))

/* An entry is its term and the voters from that entry on. It is a member list if the entry before has other voters. */
#define entry(t, voters) ((t) * 16 + (voters))
#define termOf(e)        ((e) / 16)
#define votersOf(e)      ((e) % 16)

typedef Server {
	/* On its disk. Entry 0 is the first member list, and the entries behind the last one are 0. */
	byte currentTerm;
	byte votedIn;
	byte last;
	byte log[ENTRIES + 1];

	/* In its memory. */
	bool leads;
#ifdef HEARTBEAT_RACE
	byte heartbeat; /* the term that the heartbeat's goroutine is about to store; 0: none */
#endif
}

/* What the leader of a term has said. It outlives the leader, as messages do. */
typedef Term {
	byte leader;
	byte log[ENTRIES + 1];
	byte last;           /* the end of that log; 0: the term has had no leader */
	byte written;        /* the leader has written the log up to here: last, or one less */
	byte committed;      /* the leader or a follower has applied the log up to here, and answered clients */
	byte acked[SERVERS]; /* while the leader leads: the highest index that each follower has acknowledged in the term */
}

Server server[SERVERS];
Term terms[TERMS + 1];

/* Scratch variables, which have no meaning between two steps. */
hidden byte a, b, k, n, found, holders, list, upTo, end;

#define me            server[self]
#define mine          terms[me.currentTerm]
#define lastOf(s)     server[s].log[server[s].last]
#define listOf(s)     votersOf(lastOf(s))
#define isList(x, i)  (votersOf(x.log[i]) != votersOf(x.log[(i) - 1]))
#define isWriting     (mine.written < mine.last)
#define stillLeads(t) (server[terms[t].leader].leads && server[terms[t].leader].currentTerm == t)

/* Raft's rule for a vote: the log of candidate c is at least as new as that of voter v. */
#define upToDate(c, v) (termOf(lastOf(c)) > termOf(lastOf(v)) || \
	termOf(lastOf(c)) == termOf(lastOf(v)) && server[c].last >= server[v].last)

/* Early append: the leader sends an entry while it writes it, except for a member list. */
#ifdef EARLY_LISTS
#define sent(t) terms[t].last
#else
#define sent(t) (isList(terms[t], terms[t].last) -> terms[t].written : terms[t].last)
#endif

/* The leader commits only entries that it has written. */
#ifdef COUNT_UNWRITTEN
#define countable(t) terms[t].last
#else
#define countable(t) terms[t].written
#endif

/* The leader counts copies only of the entries of its own term. The entries before are committed with them. */
#ifdef COUNT_OLD_TERMS
#define mayCount(t, i) true
#else
#define mayCount(t, i) (termOf(terms[t].log[i]) == t)
#endif

/* A server campaigns if it has a vote, and also if its removal may not be committed. After a restart it does not know. */
#ifdef NO_CAMPAIGN
#define mayCampaign has(listOf(self), self)
#else
#define mayCampaign true
#endif

/* What must hold. The names appear in spin's report. */
hidden byte one_leader_per_term, later_leaders_have_committed_entries, committed_entry_is_on_a_majority;
hidden byte follower_applies_only_committed_entries, some_server_can_be_elected;

#define check(name, condition) name = (condition); assert(name)

/* checkLeaders checks that no acknowledged write is lost. */
inline checkLeaders() {
	for (a : 1 .. TERMS - 1) {
		for (b : a + 1 .. TERMS) {
			for (k : 1 .. terms[a].committed) {
				check(later_leaders_have_committed_entries, terms[b].last == 0 || terms[b].log[k] == terms[a].log[k])
			}
		}
	}
}

/* findCommitIndex sets upTo to the highest index that was committed in a term up to t. */
inline findCommitIndex(t) {
	upTo = 0;
	for (b : 1 .. t) {
		upTo = (terms[b].committed > upTo -> terms[b].committed : upTo)
	}
}

/* checkElectable checks that the cluster gets a leader if all servers restart now and reach each other. */
inline checkElectable() {
	findCommitIndex(TERMS);
	found = false;
	for (a : 0 .. SERVERS - 1) {
		holders = 0;
		for (b : 0 .. SERVERS - 1) {
			holders = holders | (upToDate(a, b) << b)
		}
		n = has(listOf(a), a);
#ifndef NO_CAMPAIGN
		for (k : upTo + 1 .. server[a].last) { /* it cannot have learned that its removal is committed */
			n = n || isList(server[a], k)
		}
#endif
		if
		:: n && majority(holders, listOf(a)) -> found = true; break
		:: else
		fi
	}
	check(some_server_can_be_elected, found)
}

/* commit applies the log of term t up to entry i, for which a majority of the voters in list was counted. */
inline commit(t, i) {
	holders = 0;
	for (a : 0 .. SERVERS - 1) {
		holders = holders | ((server[a].log[i] == terms[t].log[i]) << a)
	}
	check(committed_entry_is_on_a_majority, majority(holders, list));
	terms[t].committed = i
}

/* count has the leader of term t commit the entries of that term which a majority of the voters at entry i has acknowledged. */
inline count(t, i) {
	list = votersOf(terms[t].log[i]);
	for (k : terms[t].committed + 1 .. countable(t)) {
		holders = 1 << terms[t].leader;
		for (a : 0 .. SERVERS - 1) {
			holders = holders | ((terms[t].acked[a] >= k) << a)
		}
		if
		:: mayCount(t, k) && majority(holders, list) -> commit(t, k)
		:: else
		fi
	}
}

/*
 * storedNotice lets this server commit entry i of term t, which it has just written in that term, even if the leader is gone.
 * The leader must have written that entry or a later command, and the two must be a majority of the voters at that command. If
 * the leader writes last, count commits the same.
 */
inline storedNotice(t, i) {
	for (k : i .. terms[t].written) {
		list = votersOf(terms[t].log[k]);
		if
		:: i > terms[t].committed && termOf(me.log[i]) == t && !isList(terms[t], k) &&
			majority((1 << self) | (1 << terms[t].leader), list) -> commit(t, i)
		:: else
		fi
	}
}

/* stepDown ends the leadership of a server, if it leads. An entry that it has not written is lost to it. */
inline stepDown(s) {
	if
	:: server[s].leads ->
		server[s].leads = false;
		for (k : 0 .. SERVERS - 1) {
			terms[server[s].currentTerm].acked[k] = 0
		}
	:: else
	fi
}

/* propose has the leader begin to write an entry. */
inline propose(voters) {
	mine.last++;
	mine.log[mine.last] = entry(me.currentTerm, voters)
}

/*
 * finishWrite ends the leader's write. From then on the entry survives a crash, and a member list is in force. For a moment raft
 * still counts by the list before.
 */
inline finishWrite() {
	me.last++;
	me.log[me.last] = mine.log[me.last];
	mine.written++;
	count(me.currentTerm, me.last - 1);
	count(me.currentTerm, me.last)
}

/*
 * elect makes this server the leader of term t if a set of servers votes for it. As in Grove, only the candidate's member list
 * counts: a server votes by the logs alone. The new leader writes an entry of its own term, which it does not send early.
 */
inline elect(t, electors) {
	found = true;
	for (a : 0 .. SERVERS - 1) {
		found = found && (!has(electors, a) || server[a].currentTerm <= t && server[a].votedIn < t && upToDate(self, a))
	}
	if
	:: found ->
		check(one_leader_per_term, terms[t].last == 0);
		for (a : 0 .. SERVERS - 1) {
			if
			:: has(electors, a) || a == self ->
				stepDown(a);
				server[a].currentTerm = t;
				server[a].votedIn = (has(electors, a) -> t : 0)
			:: else
			fi
		}
		me.leads = true;
		me.log[me.last + 1] = entry(t, listOf(self));
		me.last++;
		for (k : 0 .. me.last) {
			mine.log[k] = me.log[k]
		}
		mine.leader = self;
		mine.last = me.last;
		mine.written = me.last;
		count(t, me.last)
	:: else
	fi
}

/*
 * change has the leader add or remove the vote of a server. Raft waits until the last member list and an entry of the leader's
 * term are committed.
 */
inline change(s) {
	found = mine.committed > 0 && has(listOf(self), self) && listOf(self) != 1 << s;
	n = 0;
	for (k : 1 .. me.last) {
		n = n + isList(me, k);
		found = found && (k <= mine.committed || !isList(me, k))
	}
#ifdef LEADER_STAYS
	found = found && s != self;
#endif
	if
	:: found && n < CHANGES -> propose((listOf(self) ^ (1 << s)))
	:: else
	fi
}

/* follow checks what this server applies after a message of term t that ends with entry i. */
inline follow(t, i) {
	findCommitIndex(t);
#ifdef COMMIT_TO_END
	upTo = (me.last < upTo -> me.last : upTo);
#else
	upTo = (i < upTo -> i : upTo);
#endif
	for (k : 1 .. upTo) {
		check(follower_applies_only_committed_entries, me.log[k] == terms[t].log[k])
	}
}

/*
 * receive handles two messages of term t. Both follow the last entry that this server has in common with what the leader has
 * sent: raft refuses a later one, and an earlier one changes nothing. The first has no entry. The second has the next entry, if
 * there is one. The server may crash after it has deleted conflicting entries, and before it has written that one.
 */
inline receive(t, crashes) {
	end = sent(t);
	do
	:: me.log[end] != terms[t].log[end] -> end--
	:: else -> break
	od;
	follow(t, end);
	if
	:: end < sent(t) ->
		stepDown(self);
#ifndef HEARTBEAT_RACE
		me.votedIn = (me.votedIn < t -> 0 : t); /* a vote of an earlier term has no effect */
#endif
		me.currentTerm = t;
		for (k : end + 1 .. me.last) {
			me.log[k] = 0
		}
		me.last = end + !crashes;
		me.log[me.last] = terms[t].log[me.last];
		if
		:: !crashes ->
			storedNotice(t, me.last);
			if
			:: stillLeads(t) -> terms[t].acked[self] = me.last; count(t, terms[t].written)
			:: else
			fi
		:: else
		fi
	:: else
	fi
}

/* endStep checks the state after a step, and clears the parameters of the step. */
inline endStep() {
	checkLeaders();
	checkElectable();
	term = 0;
	choice = 0
}

/* choose sets a variable to any value of a range. */
#define choose(variable, low, high) variable = low; do :: variable < high -> variable++ :: break od

/*
 * quorum is a choice for a candidate: a smallest majority of its member list, with itself if it has a vote. By symmetry the first
 * leader is server 0, and the servers with the lowest numbers elect it.
 */
#define quorum(set) :: (set & ~listOf(self)) == 0 && has(set, self) == has(listOf(self), self) && \
	size(set) == size(listOf(self)) / 2 + 1 && (terms[1].last > 0 || (set & (set + 1)) == 0) -> choice = set

/* Terms are used in order. */
#define nextTerm (terms[1].last == 0 -> 1 : (terms[2].last == 0 -> 2 : TERMS))

#define mayPropose (me.leads && !isWriting && me.last < ENTRIES)

/* Steps takes the steps of one server. */
proctype Steps(byte self) {
	byte term, choice;
	do
	:: atomic { /* an election */
		me.currentTerm < TERMS && me.last < ENTRIES && (self == 0 || terms[1].last > 0) && mayCampaign ->
		choose(term, me.currentTerm + 1, nextTerm);
		if
		quorum(1) quorum(2) quorum(3) quorum(4) quorum(5) quorum(6) quorum(7)
		quorum(8) quorum(9) quorum(10) quorum(11) quorum(12) quorum(13) quorum(14)
		fi;
		d_step { elect(term, choice); endStep() }
	}
	:: d_step { /* a write of a client */
		mayPropose -> propose(listOf(self))
	}
	:: atomic { /* a change of the members */
		mayPropose && mine.committed > 0 && CHANGES > 0 ->
		choose(choice, 0, SERVERS - 1);
		d_step { change(choice); choice = 0 }
	}
	:: d_step { /* the leader's disk */
		me.leads && isWriting -> finishWrite(); endStep()
	}
	:: atomic { /* messages of a leader */
		terms[1].last > 0 ->
		choose(term, (me.currentTerm > 0 -> me.currentTerm : 1), TERMS);
		if
		:: terms[term].last > 0 && terms[term].leader != self ->
			if
			:: choice = false
			:: lastOf(self) != terms[term].log[me.last] -> choice = true
			fi;
			d_step { receive(term, choice); endStep() }
		:: else -> term = 0
		fi
	}
#ifdef HEARTBEAT_RACE
	:: atomic { /* the heartbeat's goroutine finds a newer term, and begins to write it */
		me.heartbeat == 0 && me.currentTerm < TERMS ->
		choose(term, me.currentTerm + 1, TERMS);
		me.heartbeat = (terms[term].last > 0 -> term : 0);
		term = 0
	}
	:: d_step { /* it sets the term, whatever the main goroutine has done meanwhile */
		me.heartbeat > 0 -> stepDown(self); me.currentTerm = me.heartbeat; me.heartbeat = 0
	}
#endif
	od
}

init {
	atomic {
		for (a : 0 .. SERVERS - 1) {
			server[a].log[0] = entry(0, (1 << VOTERS) - 1);
			run Steps(a)
		}
	}
}
