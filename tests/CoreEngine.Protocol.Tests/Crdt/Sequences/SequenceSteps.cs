using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Edits and reads one list or tree of a replica.</summary>
internal sealed class SequenceSteps(CrdtReplica replica, ObjectKind kind)
{
    private readonly byte[] _path = PathOf(kind);

    internal CrdtReplica Replica => replica;

    internal ObjectKind Kind => kind;

    internal int Entries => Row < 0 ? 0 : Store.Objects[Row].Entries;

    internal SequenceIndex Index => SequenceIndex.Of(Store, Row);

    private DotStore Store => replica.State.Store;

    private int Row => Store.Objects.Find(_path);

    internal static byte[] PathOf(ObjectKind kind) => CrdtReplica.Path((ObjectKind.Map, "m"), (kind, "s"));

    internal static byte[] Element(SequenceTarget target)
    {
        byte[] element = new byte[SequenceTarget.Bytes];
        target.Write(element);
        return element;
    }

    internal static List<long> ChildrenOf(SequenceNode? node) =>
        [.. Enumerable.Range(0, node?.ChildCount ?? 0).Select(i => node!.ChildAt(i)!.Id)];

    internal OperationRefusal Try(OperationCode code, SequenceTarget target, string value = "") =>
        replica.TryDo(out _, (_path, code, Element(target), Encoding.UTF8.GetBytes(value)));

    internal void Do(OperationCode code, SequenceTarget target, string value = "") =>
        Assert.Equal(OperationRefusal.None, Try(code, target, value));

    /// <summary>Appends items whose IDs are letters.</summary>
    internal void Append(string items, long parent = 0) =>
        items.ToList().ForEach(item => Do(OperationCode.Insert, new(item, AnchorKind.Last, parent)));

    internal void Move(long item, long parent, int index = 0) =>
        Do(OperationCode.Move, new(item, AnchorKind.Index, parent, index));

    internal void Remove(long item) => Do(OperationCode.Remove, new(item));

    internal List<long> Children(long parent = 0) => ChildrenOf(Index.Find(parent));

    internal string ValueOf(long item) =>
        Encoding.UTF8.GetString(LwwRule.ValueOf(Store, SequenceEntries.Find(Store, Row, item, isPlacement: false)));

    /// <summary>Such as <c>a(bc)d</c>.</summary>
    internal string Shape(long parent = 0) => string.Concat(Children(parent).Select(
        child => Shape(child) is { Length: > 0 } below ? $"{(char)child}({below})" : $"{(char)child}"));
}
