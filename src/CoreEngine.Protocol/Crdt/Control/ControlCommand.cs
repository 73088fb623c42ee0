using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>The type of a command in the control group's log.</summary>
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

/// <summary>The reason why an actor was retired.</summary>
internal enum RetireReason : byte
{
    /// <summary>The actor is live.</summary>
    None = 0,

    /// <summary>Its replica requested an ID under a new incarnation.</summary>
    Replaced,

    /// <summary>Its replica left the configuration.</summary>
    Removed,

    /// <summary>Its replica was restored from an older copy and lost some of its own events.</summary>
    Restored,

    /// <summary>Two writers used the ID.</summary>
    Copied,
}

/// <summary>A member whose report every stable cut needs.</summary>
/// <param name="Incarnation">The incarnation of its directory.</param>
internal readonly record struct ControlMember(uint Replica, ulong Incarnation);

/// <summary>A replica's report of its progress in one document.</summary>
/// <param name="Actor">The actor ID under which the replica writes and reports.</param>
/// <param name="Version">Rises with the replica's state, so that a late, older report is ignored.</param>
/// <param name="Seen">The index in the control group's log up to which the document has applied updates.</param>
/// <param name="Last">The actor's last sequence, read at the same moment as the vector.</param>
/// <param name="Applied">The applied and durable sequences, by actor.</param>
/// <param name="Boots">
/// The boots of those events, which show whether two reports mean the same events; may be null.
/// </param>
internal readonly record struct ControlReport(
    uint Document, ushort Actor, ulong Version, ulong Seen, ulong Last, ulong[] Applied, ActorBoots? Boots = null)
{
    /// <summary>The last sequence of an actor up to which both reports have the same events.</summary>
    internal ulong CommonWith(in ControlReport other, int actor)
    {
        ulong common = ulong.Min(Vectors.At(Applied, actor), Vectors.At(other.Applied, actor));
        return Boots is null || other.Boots is null ? common : Boots.AgreedThrough(actor, other.Boots, common);
    }
}

/// <summary>Encodes commands: the kind, then the parameters in order, with integers as varints.</summary>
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
            target.Varint(member.Incarnation);
        }

        return target.Written.ToArray();
    }

    /// <summary>Requests the actor ID of an incarnation. Idempotent.</summary>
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

    internal static byte[] Document(uint id, ReadOnlySpan<byte> name)
    {
        ByteBuffer target = Begin(ControlKind.Document);
        target.Varint(id);
        target.Bytes(name);
        return target.Written.ToArray();
    }

    internal static byte[] Report(in ControlReport report)
    {
        ByteBuffer target = Begin(ControlKind.Report);
        Write(target, report);
        report.Boots?.Write(target);
        return target.Written.ToArray();
    }

    internal static byte[] Strict(uint document, OrderedChange change)
    {
        ByteBuffer target = Begin(ControlKind.Strict);
        target.Varint(document);
        change.Write(target);
        return target.Written.ToArray();
    }

    /// <summary>Requests that a retired actor's end be determined again.</summary>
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
        return (ControlKind)reader.Next(byte.MaxValue) >= ControlKind.Document ? reader.NextId() : 0;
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

    /// <summary>Reads what <see cref="Write"/> wrote. The caller reads the boots that may follow.</summary>
    internal static ControlReport ReadReport(ref ControlReader reader, int actorsMax) => new(
        reader.NextId(),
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
