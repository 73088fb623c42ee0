using System.IO;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public sealed class DurableFileTests
{
    [Fact]
    public void Replicas_can_publish_into_one_directory_at_once()
    {
        string root = Directory.CreateTempSubdirectory("coreengine-publish-").FullName;
        _ = Parallel.For(0, 200, new ParallelOptions { MaxDegreeOfParallelism = 4 }, i =>
        {
            File.WriteAllText(Path.Combine(root, $"{i}.tmp"), "backup");
            DurableFile.Publish(root, $"{i}.tmp", $"{i}.backup");
        });
        Assert.Equal(200, Directory.GetFiles(root).Length);
        Directory.Delete(root, recursive: true);
    }
}
