using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Fuzz.Targets;

/// <summary>What clients without an engine exchange. Inputs get a valid envelope, so that the checksum stops nothing.
/// </summary>
internal static class ClientTargets
{
    private static readonly DeltaSubject Subject = new("d", 0);
    private static readonly int HeadBytes = DeltaEnvelope.Begin(DeltaEnvelope.Delta, Subject).Length;
    private static readonly List<byte[]> Operations = OperationSeeds();

    internal static IReadOnlyList<Target> List { get; } =
    [
        new("client-change", Change, [.. Edited().Changes.ConvertAll(change => change.Bytes)]),
        new("client-delta", Delta, [BodyOf(Client(edits: true).Export(new ClientVersion())), StateSeed()]),
        new("client-version", Version, [BodyOf(Client(edits: true).Version.ToBytes())]),
    ];

    /// <summary>A replica applies a change once or not at all, and its peers accept the events.</summary>
    private static bool Change(ReadOnlySpan<byte> bytes)
    {
        DocumentState replica = Replica();
        var operation = new ByteBuffer();
        Operation.Write(operation, OperationCode.Import, ClientLedger.PathUnder([]), default, bytes);
        UInt128 before = replica.Store.Digest;
        _ = replica.PrepareOrdered(
            operation.Written, 2, new ByteBuffer(), out Protocol.Crdt.Control.OrderedChange? ordered);
        Invariant.Holds(ordered?.IsValid() != false);
        bool isApplied = replica.Execute(operation.Written, 2, new ByteBuffer()) == OperationRefusal.None;
        UInt128 after = replica.Store.Digest;
        Invariant.Holds(isApplied || after == before);
        _ = replica.Execute(operation.Written, 3, new ByteBuffer());
        var events = new ByteBuffer();
        _ = replica.WriteInterval(1, 1, CrdtLimits.IntervalBytesMax, events);
        var peer = new DocumentState();
        Invariant.Holds(peer.Apply(events.Written).Outcome == ApplyOutcome.Applied);
        Invariant.Holds(peer.Store.Digest == after && replica.Store.Digest == after);
        return isApplied;
    }

    /// <summary>A refused delta changes nothing. After any other, the client can still be edited, saved and loaded.
    /// </summary>
    private static bool Delta(ReadOnlySpan<byte> body)
    {
        ClientState client = Client(edits: false);
        UInt128 before = client.State.Store.Digest;
        if (!TryImport(client, Wrap(DeltaEnvelope.Delta, body)))
        {
            Invariant.Holds(client.State.Store.Digest == before);
            return false;
        }

        Operations.ForEach(operation => client.Commit(operation, 0, new ByteBuffer()));
        var loaded = new ClientState("d", 3);
        Invariant.Holds(TryImport(loaded, client.Export(new ClientVersion())));
        return true;
    }

    /// <summary>The reply to any version is a valid delta.</summary>
    private static bool Version(ReadOnlySpan<byte> body)
    {
        if (ClientVersion.Parse(Wrap(DeltaEnvelope.Version, body)) is not { } version)
        {
            return false;
        }

        Invariant.Holds(ClientDelta.Parse(DeltaOf(Replica(), version), atReplica: false, out _) == default);
        return true;
    }

    private static bool TryImport(ClientState client, byte[] bytes) =>
        ClientDelta.Parse(bytes, atReplica: false, out ClientDelta? delta) == default
        && client.Import(delta!, out _) == default;

    private static byte[] Wrap(byte type, ReadOnlySpan<byte> body)
    {
        ByteBuffer target = DeltaEnvelope.Begin(type, Subject);
        target.Raw(body);
        return DeltaEnvelope.End(target);
    }

    private static byte[] BodyOf(byte[] bytes) => bytes[HeadBytes..^sizeof(uint)];

    private static byte[] DeltaOf(DocumentState replica, ClientVersion since)
    {
        ByteBuffer target = ClientDelta.Begin(Subject, []);
        StateDelta.Write(target, replica, 0, since, replica.MaxTimestamp);
        return DeltaEnvelope.End(target);
    }

    private static DocumentState Replica()
    {
        var replica = new DocumentState();
        replica.Begin(1, 1001);
        Operations.ForEach(operation => replica.Execute(operation, 1, new ByteBuffer()));
        return replica;
    }

    private static ClientState Client(bool edits)
    {
        var client = new ClientState("d", edits ? 1UL : 2);
        Invariant.Holds(TryImport(client, DeltaOf(Replica(), new ClientVersion())));
        foreach (byte[] operation in edits ? Operations : Operations[..2])
        {
            _ = client.Commit(operation, 0, new ByteBuffer());
        }

        return client;
    }

    /// <summary>Changes without parents, so that each can be applied alone.</summary>
    private static ClientDelta Edited()
    {
        var changes = new List<ClientChange>();
        foreach (byte[] operation in Operations)
        {
            ClientState client = Client(edits: false);
            client.Discard(4);
            _ = client.Commit([.. operation, .. operation], 0, new ByteBuffer());
            _ = ClientDelta.Parse(client.Export(new ClientVersion()), atReplica: true, out ClientDelta? delta);
            changes.AddRange(delta!.Changes);
        }

        return new ClientDelta(Subject, changes, null);
    }

    private static byte[] StateSeed()
    {
        DocumentState replica = Replica();
        Operations.ForEach(operation => replica.Execute(operation, 1, new ByteBuffer()));
        return BodyOf(DeltaOf(replica, Client(edits: false).Version));
    }

    private static List<byte[]> OperationSeeds() =>
    [
        Seed(OperationCode.Add, ObjectKind.Set, "e"u8), Seed(OperationCode.Increment, ObjectKind.Counter, []),
        Seed(OperationCode.Assign, ObjectKind.LwwMap, "e"u8), Seed(OperationCode.Remove, ObjectKind.LwwMap, "e"u8),
        Seed(OperationCode.Reset, ObjectKind.Counter, []), Seed(OperationCode.Increment, ObjectKind.Counter, []),
        Item(OperationCode.Insert, ObjectKind.List, new(2)), Item(OperationCode.Insert, ObjectKind.List, new(3)),
        Item(OperationCode.Move, ObjectKind.List, new(2)), Item(OperationCode.Remove, ObjectKind.List, new(3)),
        Item(OperationCode.Insert, ObjectKind.Tree, new(2)), Item(OperationCode.Insert, ObjectKind.Tree, new(3)),
        Item(OperationCode.Move, ObjectKind.Tree, new(2, AnchorKind.Last, 3)),
        [(byte)OperationCode.Add, 2, (byte)ObjectKind.UpdateWinsMap, 1, 120, (byte)ObjectKind.Set, 1, 101, 1, 101, 0],
        Seed(OperationCode.Remove, ObjectKind.UpdateWinsMap, "e"u8),
    ];

    private static byte[] Item(OperationCode code, ObjectKind kind, SequenceTarget target)
    {
        Span<byte> element = stackalloc byte[SequenceTarget.Bytes];
        target.Write(element);
        return Seed(code, kind, element);
    }

    private static byte[] Seed(OperationCode code, ObjectKind kind, ReadOnlySpan<byte> element)
    {
        var operation = new ByteBuffer();
        Operation.Write(operation, code, [1, (byte)kind, 1, (byte)'x'], element, [2]);
        return operation.Written.ToArray();
    }
}
