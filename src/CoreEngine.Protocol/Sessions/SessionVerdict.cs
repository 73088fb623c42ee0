namespace CoreEngine.Protocol.Sessions;

/// <summary>The session table's classification of an entry with a session, key or control operation.</summary>
internal enum SessionVerdict : byte
{
    /// <summary>Seen for the first time. The state machine applies it.</summary>
    Fresh = 0,

    /// <summary>A duplicate. The reply comes from the table, and the state machine does not see it.</summary>
    Repeat,

    /// <summary>The control operation succeeded.</summary>
    Done,

    /// <summary>The session does not exist, or no longer does.</summary>
    Expired,

    /// <summary>The sequence has left the session's window, so its outcome is unknown.</summary>
    TooOld,

    /// <summary>The table or the signer's quota is full.</summary>
    Full,

    /// <summary>The sequence was voided before it arrived and will never take effect.</summary>
    Voided,

    /// <summary>A different command was applied under this sequence or key.</summary>
    Differs,

    /// <summary>The control operation is invalid or premature, and has no effect.</summary>
    Invalid,

    /// <summary>The session is pinned to another replica than the one that signed the entry.</summary>
    Pinned,

    /// <summary>The leader has not run the command on the state that it meets. It takes no key or sequence.</summary>
    Superseded,
}

/// <summary>An entry's verdict and the details for its reply.</summary>
/// <param name="Index">The entry at which the command took effect: this one or the original.</param>
/// <param name="Term">The term of that entry.</param>
/// <param name="Highest">The session's highest sequence number.</param>
/// <param name="RetentionSeconds">How long duplicates are recognised.</param>
internal readonly record struct SessionDecision(
    SessionVerdict Verdict, ulong Index, ulong Term, ulong Session, ulong Highest, uint RetentionSeconds);
