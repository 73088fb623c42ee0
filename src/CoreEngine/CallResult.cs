using System;

namespace CoreEngine;

/// <summary>How a call to another replica ended.</summary>
public enum CallStatus
{
    /// <summary>No reply arrived, because the timeout passed or the connection was lost. The handler may have run, and
    /// may still be running.</summary>
    Unknown = 0,

    /// <summary>The handler ran and replied.</summary>
    Replied = 1,

    /// <summary>The handler threw, or its reply was too large.</summary>
    HandlerFailed = 2,

    /// <summary>Nothing was sent, because the replica is not connected or this engine has stopped.</summary>
    Unreachable = 3,

    /// <summary>The handler did not run, because too many calls are in flight on one side. Retry later.</summary>
    Overloaded = 4,

    /// <summary>The replica has no handler with this name.</summary>
    NoHandler = 5,

    /// <summary>Nothing was sent, because the request exceeds <see cref="PeerCalls.MaxMessageBytes"/>.</summary>
    TooLarge = 6,
}

/// <summary>The outcome of <see cref="PeerCalls.CallAsync"/>.</summary>
public readonly record struct CallResult
{
    /// <summary>How the call ended.</summary>
    public CallStatus Status { get; init; }

    /// <summary>The handler's reply, which the caller owns.</summary>
    /// <exception cref="InvalidOperationException">The status is not Replied. The message says why.</exception>
    public ReadOnlyMemory<byte> Reply
    {
        get => Status == CallStatus.Replied ? field : throw new InvalidOperationException(ToString());
        init;
    }

    /// <summary>Why there is no reply, or null if there is one.</summary>
    public string? Error { get; init; }

    /// <summary>False if the handler did not and will not run, so that any request can be retried safely.</summary>
    public bool MayHaveRun => Status is CallStatus.Unknown or CallStatus.Replied or CallStatus.HandlerFailed;

    /// <summary>Returns this result if the handler replied.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public CallResult EnsureSuccess() =>
        Status == CallStatus.Replied ? this : throw new InvalidOperationException(ToString());

    /// <summary>Formats the status with the reply's size or the error.</summary>
    public override string ToString() =>
        Status == CallStatus.Replied ? $"{Status}: {Reply.Length} bytes" : $"{Status}: {Error}";

    internal static CallResult Failure(CallStatus status, string error) => new() { Status = status, Error = error };
}
