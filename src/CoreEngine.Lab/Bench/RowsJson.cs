using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Cli.Bench;

/// <summary>Writes rows for programs; the names are fixed.</summary>
internal static class RowsJson
{
    internal static void Write(string path, IEnumerable<Row> rows) =>
        File.WriteAllText(path, $"{new JsonArray([.. rows.Select(ToJson)])}\n");

    private static JsonObject ToJson(Row row) => new()
    {
        ["layer"] = row.Key.Layer,
        ["payload"] = row.Key.Payload,
        ["outstanding"] = row.Key.Outstanding,
        ["rate"] = Known(row.Rate, 1),
        ["p50_us"] = Known(row.P50Us, 2),
        ["p99_us"] = Known(row.P99Us, 2),
        ["bytes_per_op"] = Known(double.Max(row.BytesPerOp, row.FollowerBytesPerOp), 4),
        ["cpu_us_per_op"] = Known(row.CpuUsPerOp, 4),
        ["durability"] = row.Durability,
    };

    /// <summary>A number, or null where it is unknown or not finite.</summary>
    private static double? Known(double value, int digits) =>
        value < 0 || !double.IsFinite(value) ? null : double.Round(value, digits);
}
