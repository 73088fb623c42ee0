using System;
using System.Buffers;
using System.Buffers.Text;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Identifies a transaction, and locates its decision. Store its text to resolve the outcome after a crash.
/// </summary>
public readonly record struct TransactionId
{
    internal TransactionId(RequestId value) => Value = value;

    /// <summary>The key whose group keeps the decision.</summary>
    public StoreKey Anchor => Value.Anchor;

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Value.Timestamp != 0;

    internal RequestId Value { get; }

    /// <summary>Reads what <see cref="ToString"/> returned for a valid ID.</summary>
    /// <exception cref="FormatException">The text is not a transaction ID.</exception>
    public static TransactionId Parse(string text) => TryParse(text, out TransactionId id)
        ? id
        : throw new FormatException("The text is not a transaction ID. Pass the result of TransactionId.ToString().");

    /// <summary>Reads what <see cref="ToString"/> returned for a valid ID.</summary>
    public static bool TryParse(string? text, out TransactionId id)
    {
        var reader = new WireReader(Base64Url.IsValid(text) ? Base64Url.DecodeFromChars(text) : []);
        reader.Require(reader.ReadByte() == StoreWire.Version);
        RequestId value = reader.ReadId();

        // A mistyped ID would resolve as aborted, whatever happened to the real one.
        reader.Require(reader.ReadUInt64() == default(StableHash).Add(value).Value);
        id = reader.IsComplete ? new TransactionId(value) : default;
        return id.IsValid;
    }

    /// <summary>Formats the ID as URL-safe text, which contains the anchor key and a checksum.</summary>
    public override string ToString()
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.WriteByte(StoreWire.Version);
        writer.WriteId(Value);
        writer.WriteUInt64(default(StableHash).Add(Value).Value);
        return Base64Url.EncodeToString(writer.WrittenSpan);
    }
}
