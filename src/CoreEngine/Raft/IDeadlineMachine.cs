using System;

namespace CoreEngine.Raft;

/// <summary>A state machine whose commands must not enter the log after their callers have given up.</summary>
internal interface IDeadlineMachine
{
    /// <summary>Asked on the shard's thread before a forwarded command is appended, so it may use a clock.</summary>
    bool IsOverdue(ReadOnlySpan<byte> command);
}
