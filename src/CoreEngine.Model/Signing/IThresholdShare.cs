using System;
using System.Collections.Generic;

namespace CoreEngine.Model.Signing;

/// <summary>One replica's share of a threshold key.</summary>
internal interface IThresholdShare
{
    /// <summary>The ordinary Ed25519 key that verifies the threshold signatures.</summary>
    VerifyingKey GroupKey { get; }

    int Threshold { get; }

    /// <summary>The holders of the shares, in ascending order.</summary>
    IReadOnlyList<uint> Replicas { get; }

    IThresholdSigner Start(IThresholdHost host);
}

/// <summary>One replica's part in threshold signing. It has no clock, stores nothing and is not thread-safe.</summary>
internal interface IThresholdSigner
{
    /// <summary>Agrees to sign a message at a height.</summary>
    /// <returns>False if the height is too old or another message was approved for it.</returns>
    bool Approve(ulong height, ReadOnlySpan<byte> message);

    /// <summary>Starts collecting a signature for an approved height. Call it again to resend lost messages.</summary>
    void Coordinate(ulong height);

    /// <summary>Handles a message from an authenticated peer.</summary>
    /// <returns>False if the message is invalid or exceeds the sender's budget.</returns>
    bool Receive(uint from, ReadOnlySpan<byte> message);
}

/// <summary>Receives the outputs of an <see cref="IThresholdSigner"/>. It must not call back into it.</summary>
internal interface IThresholdHost
{
    /// <summary>Sends a message to another replica. It may be lost, duplicated or reordered.</summary>
    void Send(uint replica, ReadOnlySpan<byte> message);

    /// <summary>Reports a verified signature, at most once for each approved height.</summary>
    void Signed(ulong height, ReadOnlySpan<byte> signature);

    /// <summary>Reports a replica that sent an invalid share or commitment.</summary>
    void Misbehaved(uint replica);
}
