using System;
using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Codecs;

/// <summary>Keeps a local time's clock reading, which System.Text.Json would move to the reader's time zone.</summary>
/// <remarks>It is written with the same offset in every zone.</remarks>
internal sealed class LocalTimeConverter : JsonConverter<DateTime>
{
    /// <summary>This thread writes a store's value, outside any state machine.</summary>
    [field: ThreadStatic]
    internal static bool IsCaller { get; private set; }

    private static JsonConverter<DateTime> Plain => JsonMetadataServices.DateTimeConverter;

    /// <summary>Writes a store's value under the rule for commands. A state machine may use the same serializer.
    /// </summary>
    internal static void SerializeAsCaller<T>(ISerializer<T> serializer, T value, IBufferWriter<byte> writer)
    {
        IsCaller = true;
        try
        {
            serializer.Serialize(value, writer);
        }
        finally
        {
            IsCaller = false;
        }
    }

    /// <summary>Whether a time's JSON has an offset other than zero, which a DateTime would drop.</summary>
    internal static bool HasOffset(ReadOnlySpan<byte> token) =>
        new Utf8JsonReader(token) is var reader && reader.Read() && reader.TokenType == JsonTokenType.String
        && reader.TryGetDateTime(out DateTime time) && time.Kind == DateTimeKind.Local
        && reader.GetDateTimeOffset().Offset != TimeSpan.Zero;

    /// <summary>Refuses a local time in a command, unless its clock reading is also its instant.</summary>
    /// <remarks>Replicas write all other JSON, and must do so alike in every zone.</remarks>
    internal static void CheckZone<T>(JsonSink sink, T value)
    {
        if (typeof(T) == typeof(DateTime) && value is DateTime { Kind: DateTimeKind.Local }
            && (sink.Use == JsonUse.Command || IsCaller) && !IsUtc(TimeZoneInfo.Local))
        {
            sink.Lose("is a local time, which is another instant in another time zone. Call ToUniversalTime, or use "
                + "a DateTimeOffset. For a clock reading, use DateTimeKind.Unspecified.");
        }
    }

    /// <summary>System.Text.Json would give a DateTimeOffset that has none the offset of this machine.</summary>
    internal static void RequireOffset<T>(in Utf8JsonReader reader)
    {
        // A sign in the date is no offset, and an escape is that of a plus sign.
        if (typeof(T) == typeof(DateTimeOffset)
            && reader.ValueSpan[int.Min(reader.ValueSpan.Length, "0000-00-00".Length)..].IndexOfAny("Z+-\\"u8) < 0)
        {
            throw new JsonException("The time has no offset, so its instant would depend on the time zone.");
        }
    }

    public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        DateTime time = reader.GetDateTime();
        return time.Kind == DateTimeKind.Local ? ClockOf(reader.GetDateTimeOffset()) : time;
    }

    public override DateTime ReadAsPropertyName(
        ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        DateTime time = Plain.ReadAsPropertyName(ref reader, typeToConvert, options);
        return time.Kind != DateTimeKind.Local ? time : ClockOf(
            JsonMetadataServices.DateTimeOffsetConverter.ReadAsPropertyName(ref reader, typeToConvert, options));
    }

    public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options)
    {
        if (value.Kind == DateTimeKind.Local)
        {
            writer.WriteStringValue(new DateTimeOffset(value.Ticks, TimeSpan.Zero));
            return;
        }

        writer.WriteStringValue(value);
    }

    public override void WriteAsPropertyName(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options)
    {
        if (value.Kind == DateTimeKind.Local)
        {
            JsonMetadataServices.DateTimeOffsetConverter.WriteAsPropertyName(
                writer, new DateTimeOffset(value.Ticks, TimeSpan.Zero), options);
            return;
        }

        Plain.WriteAsPropertyName(writer, value, options);
    }

    private static bool IsUtc(TimeZoneInfo zone) =>
        zone.BaseUtcOffset == TimeSpan.Zero && !zone.SupportsDaylightSavingTime;

    private static DateTime ClockOf(DateTimeOffset time) => new(time.Ticks, DateTimeKind.Local);
}
