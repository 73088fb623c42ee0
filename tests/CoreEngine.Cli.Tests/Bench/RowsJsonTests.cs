using System.IO;
using System.Text.Json;
using CoreEngine.Cli.Bench;
using Xunit;

namespace CoreEngine.Cli.Tests.Bench;

public sealed class RowsJsonTests
{
    [Theory]
    [InlineData(double.PositiveInfinity)]
    [InlineData(double.NaN)]
    public void A_figure_that_is_not_finite_is_written_as_null(double value)
    {
        var row = new Row(new RowKey("raft", 16, 1));
        row.Add(new Measurement
        {
            Key = row.Key,
            Rate = value,
            P50Us = 1.234,
            P99Us = value,
            MeanUs = value,
            BytesPerOp = value,
            CpuUsPerOp = value,
            WritesPerSecond = 0,
            Durability = "power",
        });
        string path = Path.GetTempFileName();
        try
        {
            RowsJson.Write(path, [row]);
            using var json = JsonDocument.Parse(File.ReadAllBytes(path));
            JsonElement written = json.RootElement[0];
            Assert.Equal(1.23, written.GetProperty("p50_us").GetDouble());
            Assert.All(
                ["rate", "p99_us", "bytes_per_op", "cpu_us_per_op"],
                name => Assert.Equal(JsonValueKind.Null, written.GetProperty(name).ValueKind));
        }
        finally
        {
            File.Delete(path);
        }
    }
}
