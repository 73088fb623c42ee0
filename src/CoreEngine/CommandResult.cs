using System;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>The outcome of a typed command.</summary>
public enum CommandStatus : byte
{
    /// <summary>It may or may not take effect. Retry only with the same idempotency key.</summary>
    Unknown = 0,

    /// <summary>The state machine applied it and replied.</summary>
    Applied = 1,

    /// <summary>The state machine rejected it or could not decode it.</summary>
    Rejected = 2,

    /// <summary>The state machine processed it, but the reply was too large, could not be serialized, or is no longer
    /// cached for a retry. Query the state instead of proposing the command again.</summary>
    ReplyLost = 3,

    /// <summary>The engine refused this call, which had no effect. See <see cref="Receipt.Refusal"/>.</summary>
    Refused = 4,
}

/// <summary>The result of a typed proposal.</summary>
public readonly struct CommandResult<TReply>
{
    private readonly TReply _reply;

    /// <summary>A string or a <see cref="Typed.Rejection"/>. One field keeps the result small.</summary>
    private readonly object? _error;

    internal CommandResult(in Receipt receipt, CommandStatus status, TReply reply = default!, string? error = null)
    {
        Receipt = receipt;
        Status = status;
        _reply = reply;
        _error = status == CommandStatus.Rejected ? new Rejection(error ?? "", [], []) : error;
    }

    internal CommandResult(in Receipt receipt, Rejection rejection)
    {
        (Receipt, Status, _reply, _error) = (receipt, CommandStatus.Rejected, default!, rejection);
    }

    /// <summary>The outcome of the command.</summary>
    public CommandStatus Status { get; }

    /// <summary>The engine's receipt. A rejected command is committed too.</summary>
    public Receipt Receipt { get; }

    /// <summary>The state machine's reply.</summary>
    /// <exception cref="InvalidOperationException">The status is not Applied. The message says why.</exception>
    public TReply Reply => Status == CommandStatus.Applied ? _reply : throw new InvalidOperationException(ToString());

    /// <summary>Why there is no reply, or null if there is one.</summary>
    public string? Error => Status switch
    {
        CommandStatus.Refused => (string?)_error ?? Receipt.Refusal.ToString(),
        CommandStatus.Unknown =>
            "The call timed out, or this replica stopped or lost its leader. The command may or may not take effect.",
        _ => Rejection?.Message ?? (string?)_error,
    };

    /// <summary>Null unless the command was rejected.</summary>
    internal Rejection? Rejection => _error as Rejection;

    /// <summary>Whether the command had an idempotency key, which makes a retry safe.</summary>
    internal bool HasKey { get; init; }

    /// <summary>Whether the command was rejected with this exception or a subclass of it.</summary>
    public bool IsRejectedWith<TException>()
        where TException : Exception => Rejection?.Is(typeof(TException)) == true;

    /// <summary>Returns this result if the command was applied, as reading <see cref="Reply"/> requires.</summary>
    /// <exception cref="InvalidOperationException">The status is not Applied. The message says why.</exception>
    public CommandResult<TReply> EnsureSuccess() =>
        Status == CommandStatus.Applied ? this : throw new InvalidOperationException(ToString());

    /// <summary>Formats the status with the reply or error.</summary>
    public override string ToString() =>
        Status == CommandStatus.Applied ? $"{Status}: {_reply}" : $"{Status}: {Rejection?.ToString() ?? Error}";
}
