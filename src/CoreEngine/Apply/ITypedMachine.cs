namespace CoreEngine.Apply;

/// <summary>What applying and snapshots need from a typed state machine.</summary>
internal interface ITypedMachine
{
    /// <summary>Set only while no thread is inside the state machine.</summary>
    ApplyRules Rules { get; set; }

    /// <summary>Any thread. Null unless the commands run only at the leader.</summary>
    IRowState? Rows { get; }

    /// <summary>Any thread: the bytes of all commands that this instance has decoded, after decompression and with
    /// the escapes that a snapshot adds.</summary>
    long CommandBytes { get; }

    /// <summary>Any thread: what the commands of an in-memory state have allocated, with their garbage.</summary>
    long AllocatedBytes { get; }
}
