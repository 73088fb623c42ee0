using System.Collections.Generic;
using System.IO;
using System.Text.Json;

namespace CoreEngine.Cli.Bench;

/// <summary>Writes rows for programs; the names are fixed.</summary>
internal static class RowsJson
{
    internal static void Write(string path, IEnumerable<Row> rows)
    {
        using FileStream file = File.Create(path);
        using var json = new Utf8JsonWriter(file, new JsonWriterOptions { Indented = true });
        json.WriteStartArray();
        foreach (Row row in rows)
        {
            Write(json, row);
        }

        json.WriteEndArray();
        json.Flush();
        file.WriteByte((byte)'\n');
    }

    private static void Write(Utf8JsonWriter json, Row row)
    {
        json.WriteStartObject();
        json.WriteString("layer", row.Key.Layer);
        json.WriteNumber("payload", row.Key.Payload);
        json.WriteNumber("outstanding", row.Key.Outstanding);
        WriteKnown(json, "rate", row.Rate, 1);
        WriteKnown(json, "p50_us", row.P50Us, 2);
        WriteKnown(json, "p99_us", row.P99Us, 2);
        WriteKnown(json, "bytes_per_op", double.Max(row.BytesPerOp, row.FollowerBytesPerOp), 4);
        WriteKnown(json, "cpu_us_per_op", row.CpuUsPerOp, 4);
        json.WriteString("durability", row.Durability);
        json.WriteEndObject();
    }

    /// <summary>A number, or null where it is unknown or not finite.</summary>
    private static void WriteKnown(Utf8JsonWriter json, string name, double value, int digits)
    {
        if (value < 0 || !double.IsFinite(value))
        {
            json.WriteNull(name);
        }
        else
        {
            json.WriteNumber(name, double.Round(value, digits));
        }
    }
}
