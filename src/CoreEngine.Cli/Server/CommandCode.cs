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

/// <summary>What a command needs, and so what it may run beside.</summary>
internal enum CommandKind : byte
{
    /// <summary>Nothing: answered at once.</summary>
    Local = 0,

    /// <summary>A proposal.</summary>
    Write,

    /// <summary>A read point, then the state.</summary>
    Read,

    /// <summary>The state as it is here.</summary>
    Inquiry,

    /// <summary>Changes how the connection's later commands run.</summary>
    Connection,

    /// <summary>A change of the document.</summary>
    DocumentWrite,

    /// <summary>A change of the document that reads it first, and so runs alone.</summary>
    DocumentEdit,

    /// <summary>The document as it is here.</summary>
    DocumentRead,

    /// <summary>Starts or ends a transaction.</summary>
    Transaction,
}
