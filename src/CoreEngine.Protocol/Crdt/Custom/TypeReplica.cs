using System.Buffers;
using System.Runtime.ExceptionServices;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Custom;

/// <summary>One replica with one object of the type that is checked.</summary>
internal sealed class TypeReplica
{
    private readonly IObjectType _type;
    private readonly byte[] _path;
    private readonly ByteBuffer _bytes = new();

    internal TypeReplica(IObjectType type, int actor)
        : this(type)
    {
        State.Begin(actor, (ulong)actor);
    }

    private TypeReplica(IObjectType type)
    {
        _type = type;
        _path = [1, type.Kind, 1, (byte)'x'];
        bool added = State.Types.TryAdd(type);
        Invariant.Holds(added);
    }

    internal DocumentState State { get; } = new();

    /// <summary>Executes an operation; false if it was refused.</summary>
    internal bool Do(in ObjectOperation operation)
    {
        _bytes.Clear();
        var code = (OperationCode)((int)OperationCode.Custom + operation.Code);
        Operation.Write(_bytes, code, _path, default, operation.Argument.Span);
        OperationRefusal refusal = State.Execute(_bytes.Written, 0, new ByteBuffer());
        if (State.Types.Thrown is { } error)
        {
            // A document treats the exception as a refusal, but the author of the type needs its stack trace.
            ExceptionDispatchInfo.Throw(error);
        }

        return refusal == OperationRefusal.None;
    }

    /// <summary>Applies all events of another replica.</summary>
    internal void Pull(TypeReplica other)
    {
        bool moves = true;
        while (moves)
        {
            moves = false;
            for (int actor = 0; actor < other.State.Vector.Length; actor++)
            {
                _bytes.Clear();
                ulong first = State.Vector[actor] + 1;
                moves |= other.State.WriteInterval(actor, first, CrdtLimits.IntervalBytesMax, _bytes) > 0
                    && State.Apply(_bytes.Written).Events > 0;
            }
        }

        Invariant.Holds(State.Vector.Includes(other.State.Vector));
    }

    /// <summary>A copy restored from a snapshot: the same state with a different memory layout.</summary>
    internal TypeReplica Restart()
    {
        _bytes.Clear();
        State.WriteHead(_bytes);
        StateWriter.WriteAll(State.Store, _bytes);
        var restarted = new TypeReplica(_type);
        var source = new ByteReader(_bytes.Written);
        bool read = restarted.State.TryReadHead(ref source);
        var entries = new StateReader(restarted.State.Store);
        while (!source.IsAtEnd && read)
        {
            read = entries.TryRead(ref source);
        }

        Invariant.Holds(read);
        entries.End();
        return restarted;
    }

    internal byte[] Value()
    {
        var value = new ArrayBufferWriter<byte>();
        int row = State.Store.Objects.Find(_path);
        bool read = State.Types.TryRead(State.Store, row, (ObjectKind)_type.Kind, value);
        Invariant.Holds(read);
        return value.WrittenSpan.ToArray();
    }
}
