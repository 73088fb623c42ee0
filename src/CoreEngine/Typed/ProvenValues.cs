using System;
using System.Buffers;

namespace CoreEngine.Typed;

/// <summary>Compares the bytes in a proof with typed values. A value that JSON would change matches nothing.</summary>
internal static class ProvenValues
{
    /// <remarks>A proposer omits and reorders JSON members for other releases, so the bytes are also read as the state
    /// machine reads them.</remarks>
    internal static bool IsCommand<T>(ReadOnlySpan<byte> proven, T command, ISerializer<T> commands)
    {
        if (commands is not IJsonFormat<T> json)
        {
            return proven.SequenceEqual(Serialize(command, commands));
        }

        ISerializer<T> whole = json.Strict(CommandReaders.Any);
        try
        {
            ReadOnlySpan<byte> sent = Serialize(command, whole);
            return sent.SequenceEqual(proven) || sent.SequenceEqual(Serialize(whole.Deserialize(proven), whole));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // JSON would change the claim, or the application's code refuses the proven value.
            return false;
        }
    }

    /// <remarks>An older proof can hold a reply in another order or format, so it is also read as its caller read it.
    /// </remarks>
    internal static bool IsReply<T>(ReadOnlySpan<byte> proven, T reply, ISerializer<T> replies)
    {
        if (replies is not IJsonFormat<T> json)
        {
            return proven.SequenceEqual(Serialize(reply, replies));
        }

        ISerializer<T> sorting = json.ForReplies(static () => new() { IsStrict = true, SortsReplies = true });
        try
        {
            ReadOnlySpan<byte> claimed = Serialize(reply, sorting);
            return claimed.SequenceEqual(proven)
                || claimed.SequenceEqual(Serialize(sorting.Deserialize(proven), sorting));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // JSON would change the claim, or the application's code refuses the proven value.
            return false;
        }
    }

    private static ReadOnlySpan<byte> Serialize<T>(T value, ISerializer<T> serializer)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan;
    }
}
