// The JSON of a recording (`crates/recording`), and what the pages make of it. Times are microseconds, and numbers of
// nodes are places in `nodes`, unless they are called ids.

export type Role = "down" | "follower" | "candidate" | "leader" | "learner";

export interface RoleChange { at: number; node: number; role: Role; term: number }

export interface Progress { at: number; node: number; last: number; durable?: number; committed: number; applied: number }

/** Its term is 0 and its command is empty if it is older than the recording. */
export interface Entry { index: number; term: number; command: string; at?: number; node?: number }

/** Candidates are ids. */
export interface Election { at: number; node: number; term: number; step: "votes" | "withdraws" | "abstains"; candidate?: number }

export type Objection =
  | { reason: "later-term"; term: number }
  | { reason: "has-voted"; candidate: number }
  | { reason: "newer-log"; last: number; last_term: number }
  | { reason: "by-rule" | "hears-leader" | "leads" | "is-candidate" | "lacks-previous" };

/** One of these keys is present. */
export interface RpcSummary {
  Entries?: { term: number; from: number; count: number; committed: number; previous_term?: number };
  Candidate?: { term: number; last: number; last_term?: number };
  Vote?: { granted: boolean; why?: Objection };
}

export interface Rpc {
  from: number;
  to: number;
  kind: string;
  words: string;
  says?: RpcSummary;
  answers?: RpcSummary;
  sent: number;
  received: number | null;
}

/** Nodes have their names. */
export interface FaultEffect {
  kind: "isolate" | "cut" | "kill" | "power-loss" | "power-loss-after-vote" | "lose-responses" | "truncate-log" | "destroy-disk" | "stop-timers";
  node?: string;
  peer?: string;
  is_one_way?: boolean;
  holds?: boolean;
}

export interface Fault { words: string; cut: [number, number][]; effect?: FaultEffect; from: number; to: number | null }

export interface RecordingData {
  nodes: { name: string; zone: string }[];
  complete_from: (number | null)[];
  end: number;
  clock_error: number;
  election_timeout: number;
  roles: RoleChange[];
  progress: Progress[];
  entries: Entry[];
  rpcs: Rpc[];
  calls: { node: number; operation: string; queue: string | null; from: number; to: number; outcome: string }[];
  faults: Fault[];
  hand_overs?: { at: number; node: number; words: string }[];
  elections?: Election[];
}

/** What only the simulator knows about a step. */
export interface StepData {
  held?: { from: string; to: string; messages: string[] }[];
  snapshots?: { at: number; node: number; index: number }[];
  queues?: QueueMark[];
  written_commits?: { at: number; node: number; index: number }[];
}

/** From this time on, a node has these messages, oldest first. `index` is that of the entry which sent a message. */
export interface QueueMark { at: number; node: number; messages: { index: number; is_hidden: boolean }[] }

export interface Message extends Rpc {
  isReply: boolean;
  isVote: boolean;
  isRefusal: boolean;
  entries: { from: number; to: number } | null;
  /** The term of a request, also in its reply; 0 if it is unknown. */
  term: number;
}

/** What the details are about: a message, a node, or the entry with an index in the log of a node. */
export interface Subject { message?: Message; node?: number; index?: number }

export interface Moment { at: number; words: string; about?: Subject }

export interface Explanation { title: string; fields: [string, string][]; sentences: string[] }
