using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>What a command of the control group asks for.</summary>
internal enum ControlKind : byte
{
    Members = 1,
    Assign,
    Retire,
    Document,
    Report,
    Strict,
    Reopen,
}

/// <summary>Why an actor writes no more.</summary>
internal enum RetireReason : byte
{
    /// <summary>It is live.</summary>
    None = 0,

    /// <summary>Another incarnation of its replica took its place.</summary>
    Replaced,

    /// <summary>Its replica left the members.</summary>
    Removed,

    /// <summary>Its replica was restored from a copy of an earlier time, and has forgotten what it wrote.</summary>
    Restored,

    /// <summary>Two write under its number.</summary>
    Copied,
}

/// <summary>A member whose word counts for stability.</summary>
/// <param name="Replica">Its number.</param>
/// <param name="Life">The incarnation of its directory.</param>
internal readonly record struct ControlMember(uint Replica, ulong Life);

/// <summary>What a replica has of a document.</summary>
/// <param name="Document">Its number.</param>
/// <param name="Actor">Under which the replica writes, and speaks.</param>
/// <param name="Version">Rises with every report of this actor: an older one that comes late does not count.</param>
/// <param name="Seen">The newest command of this log that the document has consumed.</param>
/// <param name="Last">The actor's last sequence, written at the same moment at which the vector was taken.</param>
/// <param name="Applied">What is applied and durable there, by actor.</param>
/// <param name="Lives">In which life each of that was written: two replicas have the same only as far as that is the
/// same. Null: it is not said.</param>
internal readonly record struct ControlReport(
    uint Document, ushort Actor, ulong Version, ulong Seen, ulong Last, ulong[] Applied, ActorLives? Lives = null)
{
    /// <summary>What this one and another one have of an actor, both the same.</summary>
    internal ulong CommonWith(in ControlReport other, int actor)
    {
        ulong common = ulong.Min(Vectors.At(Applied, actor), Vectors.At(other.Applied, actor));
        return Lives is null || other.Lives is null ? common : Lives.AgreedThrough(actor, other.Lives, common);
    }
}

/// <summary>The commands as bytes: the kind, then the fields in the order of the parameters, as
/// numbers of few bytes.</summary>
internal static class ControlCommand
{
    internal static byte[] Members(ulong epoch, ReadOnlySpan<ControlMember> members)
    {
        ByteBuffer target = Begin(ControlKind.Members);
        target.Varint(epoch);
        target.Varint((ulong)members.Length);
        foreach (ControlMember member in members)
        {
            target.Varint(member.Replica);
            target.Varint(member.Life);
        }

        return target.Written.ToArray();
    }

    /// <summary>Asks for the number under which an incarnation writes; asked again, it is the same.</summary>
    internal static byte[] Assign(uint replica, ulong incarnation)
    {
        ByteBuffer target = Begin(ControlKind.Assign);
        target.Varint(replica);
        target.Varint(incarnation);
        return target.Written.ToArray();
    }

    internal static byte[] Retire(ushort actor, RetireReason reason)
    {
        ByteBuffer target = Begin(ControlKind.Retire);
        target.Varint(actor);
        target.Varint((ulong)reason);
        return target.Written.ToArray();
    }

    internal static byte[] Document(uint number, ReadOnlySpan<byte> name)
    {
        ByteBuffer target = Begin(ControlKind.Document);
        target.Varint(number);
        target.Bytes(name);
        return target.Written.ToArray();
    }

    internal static byte[] Report(in ControlReport report)
    {
        ByteBuffer target = Begin(ControlKind.Report);
        Write(target, report);
        report.Lives?.Write(target);
        return target.Written.ToArray();
    }

    internal static byte[] Strict(uint document, OrderedChange change)
    {
        ByteBuffer target = Begin(ControlKind.Strict);
        target.Varint(document);
        change.Write(target);
        return target.Written.ToArray();
    }

    /// <summary>The end of a retired actor is to be found again.</summary>
    internal static byte[] Reopen(uint document, ushort actor)
    {
        ByteBuffer target = Begin(ControlKind.Reopen);
        target.Varint(document);
        target.Varint(actor);
        return target.Written.ToArray();
    }

    /// <summary>The document that a command is about; 0 if it is about members or actors.</summary>
    internal static uint DocumentOf(ReadOnlySpan<byte> command)
    {
        var reader = new ControlReader(command);
        return (ControlKind)reader.Next(byte.MaxValue) >= ControlKind.Document ? reader.NextNumber() : 0;
    }

    internal static void Write(ByteBuffer target, in ControlReport report)
    {
        target.Varint(report.Document);
        target.Varint(report.Actor);
        target.Varint(report.Version);
        target.Varint(report.Seen);
        target.Varint(report.Last);
        Vectors.Write(target, report.Applied);
    }

    /// <summary>Reads what <see cref="Write"/> wrote; what is said of lives follows, if anything is.</summary>
    internal static ControlReport ReadReport(ref ControlReader reader, int actorsMax) => new(
        reader.NextNumber(),
        (ushort)reader.Next(ushort.MaxValue),
        reader.Next(),
        reader.Next(),
        reader.Next(Dot.SequenceMax),
        reader.NextVector(actorsMax));

    private static ByteBuffer Begin(ControlKind kind)
    {
        var target = new ByteBuffer();
        target.Varint((ulong)kind);
        return target;
    }
}
