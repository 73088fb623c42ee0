using System;

namespace CoreEngine.Typed.Rows;

/// <summary>The outbox of a transactional class. Its backlog is replicated state beside the rows.</summary>
/// <remarks>Only the thread that may enter the state machine uses it, unless a member says otherwise.</remarks>
internal interface IRowEffects
{
    /// <summary>Any thread: whether a command is the dispatcher's. Every replica applies those, and the leader does not
    /// run them.</summary>
    bool Owns(ReadOnlySpan<byte> command);

    /// <summary>Applies one of the dispatcher's commands.</summary>
    CommandStatus ApplyOwn(in CommittedEntry entry);

    /// <summary>Stores what a draft has written. It refuses nothing.</summary>
    /// <param name="basis">How many transactions preceded this one.</param>
    void Store(ReadOnlySpan<byte> effects, ulong basis, in CommittedEntry entry);

    /// <summary>Returns a draft for a new executor.</summary>
    IEffectDraft CreateDraft();

    /// <summary>Returns a function that any thread can call later, and that serializes the present backlog.</summary>
    Func<byte[]> Capture();

    /// <exception cref="System.IO.InvalidDataException">The bytes are not a backlog.</exception>
    void Restore(ReadOnlySpan<byte> backlog);
}

/// <summary>The effects of an executor's transactions, until they are applied. One thread at a time.</summary>
internal interface IEffectDraft
{
    /// <summary>The effects of the first transaction: the whole backlog at the executor's start.</summary>
    byte[] Export();

    /// <summary>Starts a transaction without effects.</summary>
    void Begin();

    /// <summary>Returns the transaction's effects, which are valid until the next one. Empty if it has none.</summary>
    /// <exception cref="CommandRefusedException">The outbox has no space for them.</exception>
    ReadOnlySpan<byte> Write(bool mayRefuse);

    /// <summary>The transaction has succeeded, so its effects count against later ones.</summary>
    /// <param name="basis">How many transactions preceded it.</param>
    void Keep(ulong basis);
}
