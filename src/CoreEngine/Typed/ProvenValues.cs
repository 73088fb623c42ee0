using System;
using System.Buffers;
using CoreEngine.Typed.Json;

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
            RequireAllWritten(command, json, JsonUse.Command);
            return sent.SequenceEqual(proven) || sent.SequenceEqual(Serialize(whole.Deserialize(proven), whole));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // JSON would change the claim, or the application's code refuses the proven value.
            return false;
        }
    }

    /// <remarks>Groups sort the keys of JSON replies, but older proofs hold them as the context wrote them.</remarks>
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
            RequireAllWritten(reply, json, JsonUse.Reply);
            if (proven.SequenceEqual(claimed))
            {
                return true;
            }

            // The context may omit members, so its bytes must also read back as the claim.
            return proven.SequenceEqual(Serialize(reply, replies))
                && claimed.SequenceEqual(Serialize(sorting.Deserialize(proven), sorting));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // JSON would change the claim, or the application's code refuses the proven value.
            return false;
        }
    }

    /// <summary>Says what JSON omits from a claim, which then matches no proof. Null if it omits nothing.</summary>
    internal static string? ExplainOmission<T>(T claim, ISerializer<T> serializer, JsonUse use)
    {
        if (serializer is not IJsonFormat<T> json)
        {
            return null;
        }

        try
        {
            RequireAllWritten(claim, json, use);
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The application's getters and converters can throw anything, and verification must not.
            return $"No proof can cover this {(use == JsonUse.Command ? "command" : "reply")}: {error.Message}";
        }
    }

    /// <summary>A group accepts a command or reply that omits some parts, but then signs nothing about them.</summary>
    private static void RequireAllWritten<T>(T claim, IJsonFormat<T> json, JsonUse use)
    {
        if (json.Type is null)
        {
            return;
        }

        var contract = JsonContract.For(json.Type, use);
        _ = Serialize(claim, json.With(Write, contract.Read<object?>));

        void Write(object? value, IBufferWriter<byte> output)
        {
            JsonOutput.Write(output, value, contract.Writing);
            string? loss = Inspector.FindUnsigned(value, contract);
            if (use == JsonUse.Command && contract.HasUnreadMembers)
            {
                byte[] written = JsonOutput.ToBytes(value, contract.Writing);
                loss ??= UnreadMembers.FindLoss(written, contract.Writing, contract);
            }

            if (loss is not null)
            {
                throw new UnserializableException(loss);
            }
        }
    }

    private static ReadOnlySpan<byte> Serialize<T>(T value, ISerializer<T> serializer)
    {
        var bytes = new ArrayBufferWriter<byte>();
        serializer.Serialize(value, bytes);
        return bytes.WrittenSpan;
    }
}
