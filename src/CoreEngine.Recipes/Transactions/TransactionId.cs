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
    private const byte HistoryVersion = 2;
    private const string None = "(none)";

    internal TransactionId(RequestId value, ulong history = 0) => (Value, History) = (value, history);

    /// <summary>The key whose group keeps the decision.</summary>
    public StoreKey Anchor => Value.Anchor;

    /// <summary>False for <c>default</c>.</summary>
    public bool IsValid => Value.Timestamp != 0;

    internal RequestId Value { get; }

    /// <summary>The history of the store's map; 0 if it was not known yet, or if 0.2.0 began it. The text then has
    /// the format of 0.2.0.</summary>
    internal ulong History { get; }

    private ulong Checksum => default(StableHash).Add(Value).Value ^ History;

    /// <summary>Reads what <see cref="ToString"/> returned for a valid ID.</summary>
    /// <exception cref="FormatException">The text is not a transaction ID.</exception>
    public static TransactionId Parse(string text) => TryParse(text, out TransactionId id)
        ? id
        : throw new FormatException(text == None
            ? "The text was saved before the transaction had an ID. Read Transaction.Id after the first write."
            : "The text is not a transaction ID. Pass the result of TransactionId.ToString().");

    /// <summary>Reads what <see cref="ToString"/> returned for a valid ID.</summary>
    public static bool TryParse(string? text, out TransactionId id)
    {
        var reader = new WireReader(Base64Url.IsValid(text) ? Base64Url.DecodeFromChars(text) : []);
        ulong version = reader.ReadVarint(HistoryVersion);
        var parsed = new TransactionId(reader.ReadId(), version == HistoryVersion ? reader.ReadUInt64() : 0);

        // A mistyped ID would resolve as aborted, whatever happened to the real one.
        reader.Require(version != 0 && reader.ReadUInt64() == parsed.Checksum);
        id = reader.IsComplete ? parsed : default;
        return id.IsValid;
    }

    /// <summary>Formats the ID as URL-safe text, which contains the anchor key and a checksum. The text of
    /// <c>default</c> is "(none)".</summary>
    public override string ToString()
    {
        if (!IsValid)
        {
            return None;
        }

        var writer = new ArrayBufferWriter<byte>();
        writer.WriteByte(History == 0 ? StoreWire.Version : HistoryVersion);
        writer.WriteId(Value);
        if (History != 0)
        {
            writer.WriteUInt64(History);
        }

        writer.WriteUInt64(Checksum);
        return Base64Url.EncodeToString(writer.WrittenSpan);
    }
}
