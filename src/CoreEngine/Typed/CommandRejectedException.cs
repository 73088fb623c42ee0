using System;

namespace CoreEngine;

/// <summary>Thrown by a typed state machine to fail one command without stopping the group.</summary>
/// <remarks>The decision and the message must depend only on the command and the state. The proposer receives the
/// message's first 4,096 characters in <see cref="CommandResult{TReply}.Error"/>.</remarks>
public class CommandRejectedException : Exception
{
    /// <summary>Rejects a command without a reason.</summary>
    public CommandRejectedException()
        : this("The state machine rejected the command.")
    {
    }

    /// <summary>Rejects a command with a reason for the proposer.</summary>
    public CommandRejectedException(string message)
        : base(message)
    {
    }

    /// <summary>Rejects a command because of another exception, which the proposer does not receive.</summary>
    public CommandRejectedException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
