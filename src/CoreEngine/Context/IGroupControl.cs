namespace CoreEngine.Context;

/// <summary>What a stage may ask the event loop to do for its group.</summary>
internal interface IGroupControl
{
    /// <summary>Stops the group and ends its pending calls. The rest of the shard continues.</summary>
    void Fail(EngineFault fault);

    /// <summary>Trims the log through an entry, after a snapshot if needed. False if none can cover it.</summary>
    bool TryReplaceWithSnapshot(ulong index);

    /// <summary>Any thread: includes the group in the next turn, without waking the shard.</summary>
    void Signal();

    /// <summary>Any thread: includes the group in the next turn and wakes the shard.</summary>
    void RequestArrived();

    /// <summary>Any thread, at shutdown: ends the batch that is being applied.</summary>
    void Interrupt();

    /// <summary>The proposals that were just queued have been waiting since an earlier time.</summary>
    void ProposalsWaited(long sinceNs);

    /// <summary>Callers will be resumed at the end of this turn and are likely to propose again.</summary>
    void ProposalsCompleted();
}
