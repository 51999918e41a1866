// The types of a script for javascript.wasm. The script exports this function, which can be async:
//
//     export function validate(op: grove.Op, write: grove.Write): grove.Result
declare namespace grove {
  /** Only true accepts the operation. A string is the reason to refuse it. */
  type Result = boolean | string;

  interface Value {
    /** The data as text, or "" if there is no data. Throws if the data is not UTF-8. */
    readonly data: string;
    /** The data as bytes, or null if there is no data. */
    readonly bytes: Uint8Array | null;
  }

  interface Node extends Value {
    version: number;
    /** Milliseconds since 1970. */
    ctime: number;
    mtime: number;
    /** The session of an ephemeral node, in decimal. */
    owner: string | null;
  }

  interface Identity {
    scheme: string;
    id: string;
  }

  interface Op extends Value {
    kind: "create" | "set" | "delete" | "acl" | "check";
    /** The path of a sequential create has no number yet. */
    path: string;
    /** The version that the client expects, or -1 for any version. */
    version: number;
    ephemeral: boolean;
    sequential: boolean;
    /** The bits of perms are 1 read, 2 write, 4 create, 8 delete and 16 admin. */
    acl: (Identity & { perms: number })[];
    /** The node before this operation, or null if it does not exist. Needs --reads old or --reads tree. */
    readonly old: Node | null;
  }

  interface Write {
    /** The member's clock, in milliseconds since 1970. */
    time: number;
    /** The client's session, in decimal. */
    session: string;
    identities: Identity[];
    /** The operations that the rule matches. A transaction can have several. */
    ops: readonly Op[];
  }

  /** Returns a node as the whole transaction would leave it, or null if it would not exist. Needs --reads tree. */
  function getAfter(path: string): Node | null;
  /** Returns the names of a node's children after the whole transaction, or null without the node. Needs --reads tree. */
  function childrenAfter(path: string): string[] | null;
  /** Like getAfter, but before the transaction. A rule across nodes needs getAfter. */
  function getBefore(path: string): Node | null;
  /** Like childrenAfter, but before the transaction. */
  function childrenBefore(path: string): string[] | null;
  /** Returns the node that the rule names with --params as the whole transaction would leave it, or null. */
  function params(): Node | null;
  /** Sends the client a warning if the write succeeds. */
  function warn(text: string): void;
}
