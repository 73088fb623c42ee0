using System;
using System.Buffers;
using System.Buffers.Text;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine;

/// <summary>The positions of a <see cref="ConsistencyContext"/>, and their text form.</summary>
/// <remarks>Only the text drops positions, so a request loses none of its own. Not thread-safe.</remarks>
internal sealed class ClientPositions
{
    private const byte Version = 1;
    private const int PositionsMax = 16;
    private const int TokenCharsMax = 1024;
    private const int TokenBytesMax = TokenCharsMax / 4 * 3;
    private const int JoinedCharsMax = 8 * TokenCharsMax;
    private const int ClusterHashBytes = 8;
    private const int AllKinds = (int)(PositionKind.Store | PositionKind.Document | PositionKind.Group);
    private const string Malformed = "it is malformed";

    private readonly Dictionary<PositionKey, ClientPosition> _positions = [];
    private long _rank;

    /// <summary>The kinds of which an earlier text dropped a position.</summary>
    private int _dropped;

    internal bool HasDropped(PositionKind kind) => (_dropped & (int)kind) != 0;

    /// <summary>False if the client may have had a position in the object that was dropped.</summary>
    internal bool Knows(PositionKey key) => !HasDropped(key.Kind) || _positions.ContainsKey(key);

    internal ClientPosition? Find(PositionKey key) => _positions.GetValueOrDefault(key);

    /// <summary>Ignores the position of a default token.</summary>
    internal void Add(ClientPosition position)
    {
        if (position.Key.Id == 0)
        {
            return;
        }

        if (Find(position.Key) is { } known)
        {
            position.Join(known);
        }

        position.Rank = ++_rank;
        _positions[position.Key] = position;
    }

    internal void Join(ClientPositions other)
    {
        // A group's position in one set can be older than the one that the other set dropped.
        PositionKey[] doubtful = [.. _positions.Keys.Concat(other._positions.Keys)
            .Where(key => key.Kind == PositionKind.Group && !(Knows(key) && other.Knows(key)))];
        foreach (ClientPosition position in other._positions.Values.OrderBy(static position => position.Rank))
        {
            Add(position);
        }

        Array.ForEach(doubtful, key => _positions.Remove(key));
        _dropped |= other._dropped;
    }

    /// <summary>A service leaves a position from before a restore out of its reply. If this set passed it on to the
    /// client again, that service would refuse the client for good.</summary>
    internal void MarkLost(ClientPositions sent, ClientPositions reply)
    {
        foreach ((PositionKey key, ClientPosition position) in sent._positions)
        {
            if (reply.Find(key) is null && reply.Knows(key) && Find(key) is { } own && own.History == position.History)
            {
                own.IsLost = true;
            }
        }
    }

    /// <returns>Why the text was refused, or null. After a refusal, this set must be discarded.</returns>
    internal string? JoinText(ReadOnlySpan<char> text, ClusterId cluster)
    {
        byte[] bytes = new byte[TokenBytesMax];
        foreach (Range part in text.Split('.'))
        {
            if (text.Length > JoinedCharsMax || text[part].Length > TokenCharsMax)
            {
                return $"it exceeds {TokenCharsMax} characters for one token or {JoinedCharsMax} for several";
            }

            var token = new ClientPositions();
            bool isDecoded = Base64Url.DecodeFromChars(text[part], bytes, out _, out int size) == OperationStatus.Done;
            if ((isDecoded ? token.Read(bytes.AsSpan(0, size), cluster) : Malformed) is { } problem)
            {
                return problem;
            }

            Join(token);
        }

        return null;
    }

    internal string ToText(ClusterId cluster)
    {
        var bytes = new ByteBuffer();
        bytes.Byte(Version);
        bytes.Raw(HashOf(cluster));
        (int droppedAt, int countAt) = (bytes.Length, bytes.Length + 1);
        bytes.Raw([(byte)_dropped, 0]);
        int count = 0;
        foreach (ClientPosition position in _positions.Values.Where(static position => !position.IsLost)
            .OrderBy(static position => position.Key.Kind).ThenByDescending(static position => position.Rank))
        {
            int start = bytes.Length;
            Write(position, bytes);
            if (count < PositionsMax && bytes.Length <= TokenBytesMax)
            {
                count++;
            }
            else
            {
                bytes.Truncate(start);
                bytes.Mark(droppedAt, (byte)position.Key.Kind);
            }
        }

        bytes.Mark(countAt, (byte)count);
        return Base64Url.EncodeToString(bytes.Written);
    }

    private static ReadOnlySpan<byte> HashOf(ClusterId cluster)
    {
        byte[] bytes = new byte[Digest.Bytes];
        cluster.Write(bytes);
        Digest.Of(bytes.AsSpan(0, ClusterId.Bytes)).Write(bytes);
        return bytes.AsSpan(0, ClusterHashBytes);
    }

    private static void Write(ClientPosition position, ByteBuffer bytes)
    {
        bytes.Byte((byte)position.Key.Kind);
        if (position.Key.Kind == PositionKind.Document)
        {
            bytes.Bytes(position.Document.ToBytes());
            return;
        }

        bytes.Varint(position.Log.Group);
        bytes.Varint(position.Log.ConfigEpoch);
        bytes.Varint(position.Log.LeaderEpoch);
        bytes.Varint(position.Log.Index);
    }

    private static ClientPosition? ReadPosition(ref ByteReader reader) =>
        !reader.TryByte(out byte kind) ? null : (PositionKind)kind switch
        {
            PositionKind.Document when reader.TryBytes(TokenBytesMax, out ReadOnlySpan<byte> bytes)
                && DocumentToken.TryRead(bytes, out DocumentToken token) => new(token),
            PositionKind.Group or PositionKind.Store when reader.TryVarint(out ulong id)
                && id is > 0 and <= uint.MaxValue && reader.TryVarint(out ulong epoch)
                && reader.TryVarint(out ulong term) && reader.TryVarint(out ulong index) =>
                new((PositionKind)kind, new SessionToken((uint)id, epoch, term, index)),
            _ => null,
        };

    private string? Read(ReadOnlySpan<byte> bytes, ClusterId cluster)
    {
        var reader = new ByteReader(bytes);
        if (!reader.TryByte(out byte version) || version != Version)
        {
            return "it is malformed, or from a later release";
        }

        if (!reader.TryTake(ClusterHashBytes, out ReadOnlySpan<byte> hash) || !reader.TryByte(out byte dropped)
            || dropped > AllKinds || !reader.TryCount(PositionsMax, bytesEach: 1, out int count))
        {
            return Malformed;
        }

        _dropped = dropped;
        for (int i = 0; i < count; i++)
        {
            if (ReadPosition(ref reader) is not { } position || !_positions.TryAdd(position.Key, position))
            {
                return Malformed;
            }

            position.Rank = count - i;
        }

        return !reader.IsAtEnd ? Malformed : hash.SequenceEqual(HashOf(cluster)) ? null : "it is from another cluster";
    }
}
