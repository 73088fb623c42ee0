namespace CoreEngine.Typed.Codecs;

/// <summary>What a JSON value is, which decides how strictly it is written and read.</summary>
internal enum JsonUse
{
    Command,
    Reply,
    State,

    /// <summary>A store's value.</summary>
    Value,

    /// <summary>A command that a JSON context read before strict mode, when it ignored unknown members.</summary>
    OldCommand,
}
