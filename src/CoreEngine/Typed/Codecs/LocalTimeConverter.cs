using System;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Codecs;

/// <summary>Keeps a local time's clock reading, which System.Text.Json would move to the reader's time zone.</summary>
/// <remarks>It is written with the same offset in every zone.</remarks>
internal sealed class LocalTimeConverter : JsonConverter<DateTime>
{
    private static JsonConverter<DateTime> Plain => JsonMetadataServices.DateTimeConverter;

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

    private static DateTime ClockOf(DateTimeOffset time) => new(time.Ticks, DateTimeKind.Local);
}
