namespace CoreEngine.Cli.Server;

/// <summary>The commands that this server knows.</summary>
internal enum CommandCode : byte
{
    Unknown = 0,
    Get,
    Set,
    Del,
    Exists,
    Incr,
    Append,
    Cas,
    Ping,
    Echo,
    Info,
    DbSize,
    Config,
    Command,
    Select,
    Client,
    Hello,
    Quit,
    FlushAll,
    FlushDb,
    Admin,
    ReadLevel,
    Session,
    DocumentIncr,
    DocumentIncrBy,
    DocumentGet,
    DocumentFill,
    DocumentTake,
    DocumentGrant,
    DocumentLeft,
    DocumentAdd,
    DocumentRemove,
    DocumentMembers,
    DocumentIsMember,
    DocumentCard,
    DocumentSetFields,
    DocumentRemoveFields,
    DocumentField,
    DocumentFields,
    DocumentWrite,
    DocumentRead,
    DocumentDel,
    DocumentKeys,
    DocumentToken,
    DocumentWait,
    DocumentCopies,
    DocumentSplice,
    DocumentText,
    MGet,
    MSet,
    MSetNx,
    SetNx,
    SetEx,
    PSetEx,
    IncrBy,
    Decr,
    DecrBy,
    Expire,
    PExpire,
    ExpireAt,
    PExpireAt,
    Persist,
    Ttl,
    PTtl,
    Auth,
    Lock,
    Multi,
    Exec,
    Discard,
    Reset,
    Watch,
    Unwatch,
}

/// <summary>Classifies commands by what they access, which determines which can run together.</summary>
internal enum CommandKind : byte
{
    /// <summary>Needs no state and is answered immediately.</summary>
    Local = 0,

    /// <summary>A proposal.</summary>
    Write,

    /// <summary>Waits for a read index, then reads the state.</summary>
    Read,

    /// <summary>Reads the local state.</summary>
    Inquiry,

    /// <summary>Changes how the connection's later commands run.</summary>
    Connection,

    /// <summary>A change of the document.</summary>
    DocumentWrite,

    /// <summary>A change of the document that reads it first, and so runs alone.</summary>
    DocumentEdit,

    /// <summary>Reads the local copy of the document.</summary>
    DocumentRead,

    /// <summary>Starts or ends a transaction.</summary>
    Transaction,
}
