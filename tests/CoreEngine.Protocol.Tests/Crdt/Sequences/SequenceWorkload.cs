using System;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Tests.Crdt.Sequences;

/// <summary>Commands that reach rekeying and purging. This file also compiles against 0.2.0.</summary>
/// <param name="prefix">Precedes each command's operations.</param>
internal sealed class SequenceWorkload(ObjectKind kind, byte[] prefix)
{
    private readonly CrdtReplica _replica = new(1);

    /// <summary>The state's digest after all commands.</summary>
    internal string Run()
    {
        var random = new Random(1);
        for (int i = 0, at = 0; i < 1200; i++, at += i < 600 ? i % 2 : random.Next(2))
        {
            Do(OperationCode.Insert, new(1000 + i, AnchorKind.Index, 0, at));
        }

        for (int i = 0; i < 300; i++)
        {
            Do(OperationCode.Insert, new(5000 + i, AnchorKind.Last, i < 100 ? 1000 : 5000 + random.Next(i)));
        }

        for (int i = 0; i < 1200; i++)
        {
            Do(OperationCode.Remove, new(1000 + (kind == ObjectKind.Tree ? i : 7 * i)));
            Do(OperationCode.Assign, new(1000 + random.Next(1200)));
            _ = i % 50 == 0 && Cuts.Close(_replica);
        }

        return $"{_replica.Sequence} {_replica.State.Store.Digest:X32}";
    }

    /// <summary>A refused command is part of a log too.</summary>
    private void Do(OperationCode code, SequenceTarget target)
    {
        (var command, byte[] element) = (new ByteBuffer(), new byte[SequenceTarget.Bytes]);
        target.Write(element);
        command.Raw(prefix);
        Operation.Write(command, code, CrdtReplica.Path((kind, "s")), element, [1]);
        _ = _replica.State.Execute(command.Written, _replica.Clock += 10, new ByteBuffer());
    }
}
