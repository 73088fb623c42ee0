using System;
using System.Text.Json.Serialization;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The result of a leadership transfer.</summary>
/// <param name="Leader">The current leader's replica ID, or 0 if unknown.</param>
/// <param name="Term">The current term.</param>
/// <param name="Refusal">The reason, if the transfer failed.</param>
public readonly record struct TransferResult(uint Leader, ulong Term, Refusal Refusal) : IJsonOnSerializing
{
    /// <summary>Whether the transfer succeeded.</summary>
    public bool IsDone => Term != 0 && Refusal.Code == RefusalCode.None;

    /// <summary>Returns this result if the transfer succeeded.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public TransferResult EnsureSuccess() => IsDone ? this : throw new InvalidOperationException(ToString());

    /// <summary>Keeps an endpoint from sending a failure as JSON with status 200.</summary>
    void IJsonOnSerializing.OnSerializing() => _ = EnsureSuccess();

    /// <summary>Formats the leader and any refusal.</summary>
    public override string ToString() => IsDone
        ? $"replica {Leader} leads in term {Term}"
        : $"not transferred ({Refusal}); leader {Leader} in term {Term}";
}
