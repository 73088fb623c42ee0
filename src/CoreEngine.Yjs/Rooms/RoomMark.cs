using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Recognizes a client's copy of a room that was since deleted and created again. Thread-safe.</summary>
/// <remarks>A client keeps nothing but its document, so each gets a mark in it: one collected clock, under a client ID
/// that is a hash of the room's name plus its number of deletions. The room itself does not store the mark.</remarks>
internal sealed class RoomMark
{
    private readonly RoomStore _store;
    private readonly ulong _deletions;
    private readonly uint _id;
    private readonly byte[] _encodedId;

    internal RoomMark(RoomStore store)
    {
        _store = store;
        _deletions = store.Document.Identity.Generation / 2;
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(store.Document.Name));
        _id = unchecked(BinaryPrimitives.ReadUInt32LittleEndian(hash) + (uint)_deletions);
        _encodedId = Encode([_id]);
        Update = UpdateOf(_id);
    }

    /// <summary>The update that adds the mark.</summary>
    internal byte[] Update { get; }

    /// <summary>Refuses a state vector from before a deletion, and otherwise returns whether it has the mark.</summary>
    internal bool Check(ReadOnlySpan<byte> vector) => Check(vector, isWholeDocument: true);

    /// <summary>Refuses a valid update from before a deletion, and otherwise returns it without the mark.</summary>
    internal byte[] Remove(byte[] update)
    {
        if (_deletions > 0)
        {
            // A saved copy can load after the connection has opened.
            _ = Check(SetOf(update).StateVector(), isWholeDocument: false);
        }

        return update.AsSpan().IndexOf(_encodedId) < 0 ? update : SetOf(Update).NewIn(update, []);
    }

    /// <summary>One collected struct at clock 0, and then its deletion, which a client would add.</summary>
    private static byte[] UpdateOf(long id) => Encode([1, 1, id, 0, 0, 1, 1, id, 1, 0, 1]);

    private static byte[] Encode(long[] numbers)
    {
        var writer = new ArrayBufferWriter<byte>();
        Array.ForEach(numbers, writer.WriteNumber);
        return writer.WrittenSpan.ToArray();
    }

    private bool Check(ReadOnlySpan<byte> vector, bool isWholeDocument)
    {
        var reader = new Lib0Reader(vector);
        (bool hasMark, bool hasOld, bool hasUnknown) = (false, false, false);
        for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
        {
            (long client, long clock) = (reader.ReadNumber(), reader.ReadNumber());
            uint age = unchecked(_id - (uint)client);
            if (client <= uint.MaxValue && clock == 1 && age <= _deletions)
            {
                hasMark |= age == 0;
                hasOld |= age > 0;

                // The server may have filled the room from an export with an old mark, which all clients then get.
                hasUnknown |= age > 0 && !_store.Read(content => content.Contains(UpdateOf(client)));
            }
        }

        return hasUnknown || (isWholeDocument && hasOld && !hasMark)
            ? throw new CloseException(
                CloseReason.RoomDeleted, "The room was deleted and created again. This copy has its old content.")
            : hasMark;
    }

    private UpdateSet SetOf(byte[] update)
    {
        UpdateSet set = new(_store.KeepsDeleted, _store.Control.Reserve);
        _ = set.Add(update);
        return set;
    }
}
