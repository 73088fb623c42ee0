using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Tests.Crdt.Sequences;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Clients;

/// <summary>Carries deltas between clients and replicas, and describes what a document shows.</summary>
internal static class ClientSteps
{
    internal const long NsPerMs = 1_000_000;
    private static readonly DeltaSubject Subject = new("doc", 7);

    internal static byte[] Op(OperationCode code, byte[] path, byte[]? element = null, byte[]? value = null)
    {
        var operation = new ByteBuffer();
        Operation.Write(operation, code, path, element, value);
        return [.. operation.Written];
    }

    internal static void Do(this ClientState client, byte[] operations, long ms = 1) =>
        Assert.Equal(OperationRefusal.None, client.Commit(operations, ms * NsPerMs, new ByteBuffer()));

    internal static ClientVersion SentVersion(this ClientState client) =>
        ClientVersion.Parse(client.Version.ToBytes())!;

    internal static byte[] DeltaFor(this CrdtReplica replica, ClientState client, ulong history = 0)
    {
        (DeltaSubject subject, ClientVersion since) = (Subject.In(history), client.SentVersion());
        ByteBuffer target = ClientDelta.Begin(subject, []);
        StateDelta.Write(target, replica.State, 0, since, replica.State.MaxTimestamp, subject.Succeeds(since.Subject));
        return DeltaEnvelope.End(target);
    }

    internal static RefusalCode Take(this ClientState client, byte[] delta)
    {
        Refusal refusal = ClientDelta.Parse(delta, atReplica: false, out ClientDelta? parsed);
        return (parsed is null ? refusal : client.Import(parsed, out _)).Code;
    }

    internal static void Pull(this ClientState client, CrdtReplica replica) =>
        Assert.Equal(RefusalCode.None, client.Take(replica.DeltaFor(client)));

    internal static void Pull(this ClientState client, ClientState other) =>
        Assert.Equal(RefusalCode.None, client.Take(other.Export(client.SentVersion())));

    internal static List<ClientChange> Pending(this ClientState client)
    {
        byte[] bytes = client.Export(new ClientVersion { Vector = client.State.Vector });
        Assert.Equal(default, ClientDelta.Parse(bytes, atReplica: true, out ClientDelta? delta));
        return delta!.Changes;
    }

    /// <summary>Imports one change. If it needs an order, all replicas get it and must be up to date.</summary>
    internal static OperationRefusal Import(
        this CrdtReplica replica, ClientChange change, CrdtReplica[]? all = null, ImportMode mode = default)
    {
        byte[] operation = Op(OperationCode.Import, ClientLedger.PathUnder([]), [(byte)mode], change.Bytes);
        if (!change.NeedsOrderIn(mode))
        {
            return replica.State.Execute(operation, replica.Clock, new ByteBuffer());
        }

        all ??= [replica];
        Array.ForEach(all, other => other.Pull(replica));
        OperationRefusal refusal =
            replica.State.PrepareOrdered(operation, replica.Clock, new ByteBuffer(), out OrderedChange? ordered);
        if (ordered is not null)
        {
            Cuts.Order(all, ordered.Count, ordered.Timestamp, ordered.Events);
        }

        return refusal;
    }

    internal static void Sync(this ClientState client, CrdtReplica replica, ImportMode mode = default)
    {
        client.Pending().ForEach(change => Assert.Equal(OperationRefusal.None, replica.Import(change, null, mode)));
        client.Pull(replica);
        Assert.Equal(0, client.PendingCount);
    }

    /// <summary>One line for each object that is not empty.</summary>
    /// <param name="isOrdered">Whether to show the order of siblings.</param>
    internal static string Show(DotStore store, bool isOrdered = true) =>
        string.Join('\n', Show(store, 0, "", isOrdered).Order(StringComparer.Ordinal));

    private static IEnumerable<string> Show(DotStore store, int row, string path, bool isOrdered)
    {
        for (int child = store.Objects[row].FirstChild; child != 0; child = store.Objects[child].NextSibling)
        {
            string name = $"{path}/{Encoding.UTF8.GetString(store.Objects.NameOf(child))}:{store.Objects[child].Kind}";
            string value = UpdateWinsRule.IsHidden(store, child) ? "" : ValueOf(store, child, isOrdered);
            foreach (string line in value.Length > 0 ? [$"{name}={value}"] : Show(store, child, name, isOrdered))
            {
                yield return line;
            }
        }
    }

    private static string ValueOf(DotStore store, int row, bool isOrdered)
    {
        var slots = new List<int>();
        for (int slot = store.FirstOf(row); slot >= 0; slot = store[slot].NextInObject)
        {
            slots.Add(slot);
        }

        IEnumerable<string> shown = store.Objects[row].Kind switch
        {
            ObjectKind.Counter => CounterRule.Value(store, row) is not 0 and var sum ? [$"{sum}"] : [],
            ObjectKind.List or ObjectKind.Tree => [Shape(store, row, SequenceIndex.Of(store, row).Root, isOrdered)],
            ObjectKind.LwwRegister or ObjectKind.LwwMap => slots
                .Where(slot => LwwRule.Latest(store, row, store.ElementOf(slot)) == slot)
                .Select(slot => Text(store.ElementOf(slot)) + Text(LwwRule.ValueOf(store, slot))),
            ObjectKind.MvRegister => slots.Select(slot => Text(store.ValueOf(slot))),
            ObjectKind.MaxRegister => slots.Select(_ => Text(store.ValueOf(RegisterRule.Best(store, row)))),
            _ => slots.Where(slot => TwoPhaseRule.Contains(store, row, store.ElementOf(slot)))
                .Select(slot => $"[{Text(store.ElementOf(slot))}]"),
        };
        return string.Join(',', shown.Distinct().Order(StringComparer.Ordinal));
    }

    private static string Shape(DotStore store, int row, SequenceNode node, bool isOrdered)
    {
        List<long> children = SequenceSteps.ChildrenOf(node);
        return string.Concat((isOrdered ? children : [.. children.Order()]).Select(id =>
            $"{id}'{Text(LwwRule.ValueOf(store, SequenceEntries.Find(store, row, id, isPlacement: false)))}"
            + $"({Shape(store, row, SequenceIndex.Of(store, row).Find(id)!, isOrdered)})"));
    }

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.UTF8.GetString(bytes);
}
