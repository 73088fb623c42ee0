using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Text.Unicode;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Identifies a client's change. Sorting by it respects causality.</summary>
/// <param name="Writer">Random for each editing session; never 0.</param>
/// <param name="Timestamp">The writer's hybrid clock, which is above that of every change it had seen.</param>
internal readonly record struct ChangeId(ulong Writer, ulong Timestamp)
{
    internal const int BytesMin = sizeof(ulong) + 1;

    internal static int Compare(ChangeId one, ChangeId other) =>
        (one.Timestamp, one.Writer).CompareTo((other.Timestamp, other.Writer));

    internal static bool TryRead(scoped ref ByteReader source, out ChangeId id)
    {
        bool read = source.TryTake(sizeof(ulong), out ReadOnlySpan<byte> writer)
            & source.TryVarint(out ulong timestamp);
        id = read ? new ChangeId(BinaryPrimitives.ReadUInt64LittleEndian(writer), timestamp) : default;
        return id.Writer != 0 && timestamp is > 0 and <= EntryRules.TimestampMax / 2;
    }

    internal void Write(ByteBuffer target)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), Writer);
        target.Varint(Timestamp);
    }
}

/// <summary>The steps of a client's change, encoded like an <see cref="Operation"/>. Increments and operations of
/// custom types are steps too, under their own codes.</summary>
internal enum ClientStep : byte
{
    /// <summary>Adds an entry.</summary>
    Put = 40,

    /// <summary>Adds a tombstone.</summary>
    PutMark = 41,

    /// <summary>Removes entries that came from a replica. The value has their dots as ascending varint gaps.</summary>
    Drop = 42,

    /// <summary>Removes an entry of an unconfirmed change, which had no dot yet: <c>u64 content hash | u64
    /// timestamp</c>.</summary>
    DropMatch = 43,

    /// <summary>Resets a counter up to the totals in the value: <c>(varint actor, added, taken)...</c>.</summary>
    ResetCounter = 44,

    /// <summary>Removes a key of an update-wins map. The value has the content hashes of the unconfirmed entries that
    /// the client saw under it.</summary>
    HideKey = 45,
}

/// <summary>One atomic change of a client, validated.</summary>
/// <remarks>
/// <c>ID | varint count, count x ID | bytes (varint actor, varint sequence)... | steps</c>. It describes effects on
/// what the client saw, so it leaves concurrent changes alone wherever it is applied. Paths start at the document.
/// </remarks>
internal sealed class ClientChange
{
    /// <summary>Leaves room for the ledger's entries in an ordered change.</summary>
    internal const int BytesMax = 192 * 1024;

    private int _basisStart;
    private int _stepsStart;

    private ClientChange(byte[] bytes) => Bytes = bytes;

    internal byte[] Bytes { get; }

    internal ChangeId Id { get; private set; }

    /// <summary>The newest unconfirmed changes that the client had seen.</summary>
    internal ChangeId[] Parents { get; private set; } = [];

    /// <summary>Applying it twice would count twice, so replicas must agree on who applies it.</summary>
    internal bool NeedsOrder { get; private set; }

    internal bool HasCustomSteps { get; private set; }

    /// <summary>It only adds, and names no dot or tree node, so it is safe in any history.</summary>
    internal bool IsPortable { get; private set; } = true;

    internal ReadOnlySpan<byte> Steps => Bytes.AsSpan(_stepsStart);

    /// <summary>Covers the replicas' entries that the client had seen. Read it with
    /// <see cref="EventCodec.TryNeed"/>.</summary>
    internal ReadOnlySpan<byte> Basis => Bytes.AsSpan(_basisStart.._stepsStart);

    /// <summary>The replicas' events that some changes depend on.</summary>
    internal static VersionVector BasisOf(List<ClientChange> changes)
    {
        var basis = new VersionVector();
        foreach (ClientChange change in changes)
        {
            var pairs = new ByteReader(change.Basis);
            while (EventCodec.TryNeed(ref pairs, out int actor, out ulong sequence))
            {
                basis[actor] = ulong.Max(basis[actor], sequence);
            }
        }

        return basis;
    }

    internal static void WriteHead(
        ByteBuffer target, ChangeId id, IReadOnlyCollection<ChangeId> parents, VersionVector basis)
    {
        id.Write(target);
        target.Varint((ulong)parents.Count);
        foreach (ChangeId parent in parents)
        {
            parent.Write(target);
        }

        var pairs = new ByteBuffer(32);
        for (int actor = 0; actor < basis.Length; actor++)
        {
            if (basis[actor] > 0)
            {
                pairs.Varint((ulong)actor);
                pairs.Varint(basis[actor]);
            }
        }

        target.Bytes(pairs.Written);
    }

    /// <summary>Copies and validates a change; null if it is malformed.</summary>
    internal static ClientChange? Parse(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        if (bytes.Length > BytesMax || !ChangeId.TryRead(ref reader, out ChangeId id)
            || !reader.TryCount(BytesMax, ChangeId.BytesMin, out int count))
        {
            return null;
        }

        ChangeId[] parents = count == 0 ? [] : new ChangeId[count];
        for (int i = 0; i < count; i++)
        {
            if (!ChangeId.TryRead(ref reader, out parents[i]) || parents[i].Timestamp >= id.Timestamp)
            {
                return null;
            }
        }

        if (!reader.TryBytes(BytesMax, out ReadOnlySpan<byte> basis) || !IsBasis(basis))
        {
            return null;
        }

        var change = new ClientChange(bytes.ToArray())
        {
            Id = id,
            Parents = parents,
            _basisStart = reader.Position - basis.Length,
            _stepsStart = reader.Position,
        };
        return change.TryReadSteps(ref reader) ? change : null;
    }

    /// <summary>Whether an operation is executed again at the replica, instead of being sent as its effects.</summary>
    internal static bool IsReplayed(OperationCode code) =>
        code is OperationCode.Increment or OperationCode.IncrementWithin or >= OperationCode.Custom;

    internal static bool IsCounter(ObjectKind kind) => kind is ObjectKind.Counter or ObjectKind.GrowCounter;

    internal bool NeedsOrderIn(ImportMode mode) => mode.HasFlag(ImportMode.CountsLocally) ? HasCustomSteps : NeedsOrder;

    /// <summary>Whether the client had an event of a replica.</summary>
    internal bool HasSeen(ulong dot)
    {
        var pairs = new ByteReader(Basis);
        while (EventCodec.TryNeed(ref pairs, out int actor, out ulong sequence))
        {
            if (actor == new Dot(dot).Actor)
            {
                return new Dot(dot).Sequence <= sequence;
            }
        }

        return false;
    }

    /// <summary>The same change without effects, which takes the place of one that cannot be applied.</summary>
    internal ClientChange WithoutSteps() => Parse(Bytes.AsSpan(0, _stepsStart))!;

    /// <summary>The same change without the parents that can no longer arrive.</summary>
    internal ClientChange WithoutParents(Predicate<ChangeId> isLost) => Array.Exists(Parents, isLost)
        ? Parse(Encode(Id, Array.FindAll(Parents, parent => !isLost(parent)), BasisOf([this]), Steps))!
        : this;

    internal static ReadOnlySpan<byte> Encode(
        ChangeId id, IReadOnlyCollection<ChangeId> parents, VersionVector basis, ReadOnlySpan<byte> steps)
    {
        var target = new ByteBuffer(steps.Length + 64);
        WriteHead(target, id, parents, basis);
        target.Raw(steps);
        return target.Written;
    }

    private static bool IsBasis(ReadOnlySpan<byte> basis)
    {
        var pairs = new ByteReader(basis);
        bool isValid = true;
        while (isValid && !pairs.IsAtEnd)
        {
            isValid = pairs.TryVarint(out ulong actor) && actor <= CrdtLimits.ActorsMax
                && pairs.TryVarint(out ulong sequence) && sequence <= Dot.SequenceMax;
        }

        return isValid;
    }

    private bool TryReadSteps(scoped ref ByteReader reader)
    {
        while (!reader.IsAtEnd)
        {
            if (!Operation.TryRead(ref reader, out Operation step) || !HasTextNames(step.Path))
            {
                return false;
            }

            ObjectKind kind = ObjectPath.KindOf(step.Path);
            NeedsOrder |= IsReplayed(step.Code);
            HasCustomSteps |= step.Code >= OperationCode.Custom;
            IsPortable &= kind != ObjectKind.Tree
                && (IsReplayed(step.Code) || (ClientStep)step.Code is ClientStep.Put or ClientStep.PutMark);
            if (!(IsReplayed(step.Code) ? IsReplayable(step, kind) : IsEffect(step, kind)))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Other names are reserved for the engine, such as the ledger's.</summary>
    private static bool HasTextNames(ReadOnlySpan<byte> path)
    {
        var reader = new ByteReader(path[1..]);
        bool isText = true;
        while (reader.TryByte(out _) && reader.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name))
        {
            isText &= Utf8.IsValid(name);
        }

        return isText;
    }

    private static bool IsReplayable(in Operation step, ObjectKind kind)
    {
        if (step.Code >= OperationCode.Custom)
        {
            return kind >= ObjectKind.Custom && step.Element.IsEmpty;
        }

        var reader = new ByteReader(step.Value);
        return reader.TryVarint(out ulong amount) && reader.IsAtEnd
            && (kind == ObjectKind.Counter || (Varint.UnZigZag(amount) >= 0 && (kind == ObjectKind.GrowCounter
                || (kind == ObjectKind.BoundedCounter && step.Code == OperationCode.Increment))));
    }

    private bool IsEffect(in Operation step, ObjectKind kind) => (ClientStep)step.Code switch
    {
        ClientStep.Put => IsEntry(step, kind, 0),
        ClientStep.PutMark => IsEntry(step, kind, 1),
        ClientStep.Drop => AreVarints(step.Value),
        ClientStep.DropMatch => step.Value.Length == 2 * sizeof(ulong),
        ClientStep.ResetCounter => IsCounter(kind) && EntryRules.IsValid(kind, 0, 1, default, step.Value, 0),
        ClientStep.HideKey => kind == ObjectKind.UpdateWinsMap && step.Value.Length % sizeof(ulong) == 0,
        _ => false,
    };

    /// <summary>Kinds whose entries name actors, and custom types, are written by their rules only, and only
    /// replicas compact a text.</summary>
    private bool IsEntry(in Operation step, ObjectKind kind, byte mark) =>
        !IsCounter(kind) && kind is not (ObjectKind.BoundedCounter or ObjectKind.UpdateWinsMap or >= ObjectKind.Custom)
        && (kind != ObjectKind.Text || step.Element is [] or [Text.TextKey.Batch, ..])
        && (kind != ObjectKind.LwwMap || Utf8.IsValid(step.Element))
        && EntryRules.IsValid(kind, 0, mark, step.Element, step.Value, Id.Timestamp);

    private static bool AreVarints(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        bool isValid = true;
        while (isValid && !reader.IsAtEnd)
        {
            isValid = reader.TryVarint(out _);
        }

        return isValid;
    }
}
