using System;
using System.Buffers;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Sharding;

/// <summary>The format of calls between the replicas of a store.</summary>
internal static class CallCodec
{
    private const int HeaderBytes = 96;

    internal static ReadOnlyMemory<byte> Encode(in GroupCall call)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)call.Kind, HeaderBytes + call.Request.Length);
        writer.WriteVarint(call.Group);
        writer.WriteCount(call.MaxReplyBytes);
        writer.Write(call.Request.Span);
        return writer.WrittenMemory;
    }

    /// <summary>A malformed call has no valid kind.</summary>
    internal static GroupCall DecodeCall(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes.Span);
        var kind = (CallKind)reader.ReadOperation();
        uint group = reader.ReadUInt32();
        int maxReplyBytes = (int)reader.ReadVarint(int.MaxValue);
        return reader.HasFailed ? default : new GroupCall(kind, group, bytes[^reader.Rest.Length..], maxReplyBytes);
    }

    internal static ReadOnlyMemory<byte> Encode(in GroupReply reply)
    {
        ArrayBufferWriter<byte> writer = ShardingWire.Begin((byte)reply.Outcome, HeaderBytes + reply.Payload.Length);
        writer.WriteVarint(reply.Coordinate.Group);
        writer.WriteVarint(reply.Coordinate.ConfigEpoch);
        writer.WriteVarint(reply.Coordinate.LeaderEpoch);
        writer.WriteVarint(reply.Coordinate.Index);
        writer.WriteUInt64(reply.Stamp);
        writer.WriteVarint(reply.Leader);
        writer.WriteByte((byte)reply.Refusal.Code);
        writer.WriteVarint(reply.Refusal.First);
        writer.WriteVarint(reply.Refusal.Second);
        writer.Write(reply.Payload.Span);
        return writer.WrittenMemory;
    }

    /// <summary>A malformed reply is Unknown.</summary>
    internal static GroupReply DecodeReply(ReadOnlyMemory<byte> bytes)
    {
        var reader = new WireReader(bytes.Span);
        var reply = new GroupReply((GroupOutcome)reader.ReadOperation())
        {
            Coordinate = new(reader.ReadUInt32(), reader.ReadVarint(), reader.ReadVarint(), reader.ReadVarint()),
            Stamp = reader.ReadUInt64(),
            Leader = reader.ReadUInt32(),
            Refusal = new((RefusalCode)reader.ReadByte(), reader.ReadVarint(), reader.ReadVarint()),
        };
        return reader.HasFailed || reply.Outcome > GroupOutcome.Refused
            ? default
            : reply with { Payload = bytes[^reader.Rest.Length..] };
    }
}
