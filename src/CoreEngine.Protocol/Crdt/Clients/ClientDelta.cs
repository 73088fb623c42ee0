using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The bytes that clients and replicas exchange, validated: <c>varint count, count x change | state delta</c>
/// in a <see cref="DeltaEnvelope"/>. A saved document goes on with <c>(u8 refusal code, change)...</c> and
/// <c>(0, replaced document)...</c>.</summary>
/// <param name="Changes">Unconfirmed changes, in the order of their IDs.</param>
/// <param name="State">Null if it was not asked for.</param>
internal sealed record ClientDelta(DeltaSubject Subject, List<ClientChange> Changes, StateDelta? State)
{
    /// <summary>The largest delta that a client imports.</summary>
    internal const int BytesMax = 1024 * 1024 * 1024;

    /// <summary>The largest delta that a replica imports.</summary>
    internal const int ReplicaBytesMax = 32 * 1024 * 1024;

    /// <summary>The refused changes of a saved document.</summary>
    internal List<(RefusalCode Code, ClientChange Change)> Refused { get; } = [];

    /// <inheritdoc cref="ClientState.Replaced"/>
    internal List<byte[]> Replaced { get; } = [];

    /// <summary>Writes everything up to the state delta.</summary>
    internal static ByteBuffer Begin(DeltaSubject subject, List<ClientChange> changes)
    {
        ByteBuffer target = DeltaEnvelope.Begin(DeltaEnvelope.Delta, subject);
        target.Varint((ulong)changes.Count);
        foreach (ClientChange change in changes)
        {
            target.Bytes(change.Bytes);
        }

        return target;
    }

    /// <summary>Reads a delta.</summary>
    /// <param name="atReplica">A replica takes no state from a client, and skips that part.</param>
    /// <param name="isSaved">Whatever a client could save, it can load.</param>
    internal static Refusal Parse(
        ReadOnlySpan<byte> bytes, bool atReplica, out ClientDelta? delta, bool isSaved = false)
    {
        delta = null;
        int limit = atReplica ? ReplicaBytesMax : BytesMax;
        if (bytes.Length > limit && !isSaved)
        {
            return new Refusal(RefusalCode.DeltaTooLarge, (ulong)bytes.Length, (ulong)limit);
        }

        if (DeltaEnvelope.TryOpen(bytes, DeltaEnvelope.Delta, out DeltaSubject subject, out ByteReader body)
            && ReadChanges(ref body) is { } changes)
        {
            StateDelta? state = atReplica ? null : StateDelta.Parse(ref body);
            delta = atReplica || state is not null ? new ClientDelta(subject, changes, state) : null;
            delta = atReplica || delta?.TryReadRefused(ref body) == true ? delta : null;
        }

        return delta is null ? new Refusal(RefusalCode.DeltaInvalid) : default;
    }

    /// <summary>The changes that a receiver lacks.</summary>
    /// <param name="statusOf">What the receiver knows of a change.</param>
    /// <returns>Null if one of them follows a change that is neither here nor at the receiver.</returns>
    internal List<ClientChange>? FindNew(Func<ChangeId, ChangeStatus> statusOf)
    {
        var found = new List<ClientChange>();
        var ids = new HashSet<ChangeId>();
        foreach (ClientChange change in Changes)
        {
            if (statusOf(change.Id) == ChangeStatus.Applied)
            {
                continue;
            }

            foreach (ChangeId parent in change.Parents)
            {
                if (!ids.Contains(parent) && statusOf(parent) == ChangeStatus.New)
                {
                    return null;
                }
            }

            found.Add(change);
            _ = ids.Add(change.Id);
        }

        return found;
    }

    /// <summary>Removes from a basis the events that a retired actor never replicated.</summary>
    internal static VersionVector WithoutLostEvents(VersionVector basis, DocumentState state)
    {
        foreach ((int actor, ActorEnd end) in state.Ends)
        {
            basis[actor] = end.IsFinal ? ulong.Min(basis[actor], end.Last) : basis[actor];
        }

        return basis;
    }

    /// <summary>The writers of the changes and of their parents.</summary>
    internal HashSet<ulong> Writers()
    {
        var writers = new HashSet<ulong>();
        foreach (ClientChange change in Changes)
        {
            _ = writers.Add(change.Id.Writer);
            Array.ForEach(change.Parents, parent => writers.Add(parent.Writer));
        }

        return writers;
    }

    private static List<ClientChange>? ReadChanges(scoped ref ByteReader source)
    {
        var changes = new List<ClientChange>();
        bool read = source.TryCount(int.MaxValue, ChangeId.BytesMin, out int count);
        for (int i = 0; i < count && read; i++)
        {
            ClientChange? change = ReadChange(ref source);
            read = change is not null && (i == 0 || ChangeId.Compare(changes[^1].Id, change.Id) < 0);
            changes.Add(change!);
        }

        return read ? changes : null;
    }

    private static ClientChange? ReadChange(scoped ref ByteReader source) =>
        source.TryBytes(ClientChange.BytesMax, out ReadOnlySpan<byte> bytes) ? ClientChange.Parse(bytes) : null;

    private bool TryReadRefused(scoped ref ByteReader source)
    {
        while (source.TryByte(out byte code))
        {
            if (code == 0 && source.TryBytes(int.MaxValue, out ReadOnlySpan<byte> replaced))
            {
                Replaced.Add(replaced.ToArray());
                continue;
            }

            if (code == 0 || !Enum.IsDefined((RefusalCode)code) || ReadChange(ref source) is not { } change)
            {
                return false;
            }

            Refused.Add(((RefusalCode)code, change));
        }

        return true;
    }
}
