package core

import (
	"github.com/grove-coordination/grove/core/internal/question"
)

// questions returns the handler of every question that another member can ask.
func questions(n *Node) question.Handlers {
	return question.Handlers{
		question.Audited:        n.ends.chooser.Answer,
		question.Clients:        n.connections.answer,
		question.Crowded:        n.chores.expirer.grace.Answer,
		question.Demands:        n.scheduler.Answer,
		question.DenialCounts:   denialLister{door: n.door}.answerCounts,
		question.Denials:        denialLister{door: n.door}.answer,
		question.EnsembleLink:   n.migration.AnswerLink,
		question.Follows:        n.follows.Answer,
		question.Frontends:      n.frontends.Answer,
		question.GetPositions:   n.resume.AnswerGet,
		question.HandOver:       n.handover.Answer,
		question.Lag:            n.answerLag,
		question.LastBackup:     n.lastBackup.Answer,
		question.MoveLeader:     n.answerMoveLeader,
		question.Passwords:      n.logins.exchange.Answer,
		question.Permit:         n.backpressure.Answer,
		question.Revisions:      n.revisions.Answer,
		question.Room:           n.room.answer,
		question.RulesReady:     newRuleReadiness(n).answer,
		question.SingleWrites:   n.scheduler.AnswerSingleWrites,
		question.StorePositions: n.resume.AnswerStore,
		question.UsedTokens:     n.chores.tokens.answer,
		question.Vitals:         n.cfg.answerVitals,
	}
}
