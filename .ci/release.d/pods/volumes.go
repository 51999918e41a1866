package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	core "k8s.io/api/core/v1"
)

// volumes makes the volumes of one pod, with the owners and permissions that Kubernetes gives them.
type volumes struct {
	node *node
	pod  *core.Pod
}

func (v volumes) path(kind, name string) string {
	return "/api/v1/namespaces/" + v.pod.Namespace + "/" + kind + "/" + name
}

// prepare returns the folder of each volume. It fails while an object is missing.
func (v volumes) prepare() (folders map[string]string, err error) {
	folders = make(map[string]string)
	for _, volume := range v.pod.Spec.Volumes {
		folder := filepath.Join(v.node.folder, "volumes", string(v.pod.UID), volume.Name)
		switch {
		case volume.PersistentVolumeClaim != nil:
			folder, err = v.claim(volume.PersistentVolumeClaim.ClaimName)
		case volume.EmptyDir != nil:
			err = v.makeFolder(folder)
		case volume.ConfigMap != nil:
			source := core.VolumeProjection{ConfigMap: &core.ConfigMapProjection{LocalObjectReference: volume.ConfigMap.LocalObjectReference}}
			err = v.project(folder, *volume.ConfigMap.DefaultMode, source)
		case volume.Secret != nil:
			source := core.VolumeProjection{Secret: &core.SecretProjection{Items: volume.Secret.Items}}
			source.Secret.Name = volume.Secret.SecretName
			err = v.project(folder, *volume.Secret.DefaultMode, source)
		case volume.Projected != nil:
			err = v.project(folder, *volume.Projected.DefaultMode, volume.Projected.Sources...)
		default:
			err = errors.New("the test does not know this kind")
		}
		if err != nil {
			return nil, fmt.Errorf("volume %s: %w", volume.Name, err)
		}
		folders[volume.Name] = folder
	}
	return folders, nil
}

// claim returns the folder of a claim. Like many storage classes, it binds a claim only when a pod needs it.
func (v volumes) claim(name string) (string, error) {
	var claim core.PersistentVolumeClaim
	path := v.path("persistentvolumeclaims", name)
	if err := v.node.api.get(path, &claim); err != nil {
		return "", err
	}
	if claim.DeletionTimestamp != nil {
		return "", errors.New("the claim is being deleted")
	}
	folder := filepath.Join(v.node.folder, "claims", string(claim.UID))
	if err := errors.Join(v.makeFolder(folder), v.makeFolder(filepath.Join(folder, "lost+found"))); err != nil {
		return "", err
	}
	return folder, v.node.api.call(http.MethodPatch, path+"/status", fields{"status": fields{"phase": core.ClaimBound}}, nil)
}

func (v volumes) group() int { return int(*v.pod.Spec.SecurityContext.FSGroup) }

func (v volumes) makeFolder(folder string) error {
	return errors.Join(os.MkdirAll(folder, 0o755), os.Chown(folder, 0, v.group()), os.Chmod(folder, 0o775|os.ModeSetgid))
}

// project writes the files of the sources as the kubelet does: into a hidden folder, with a link for each.
func (v volumes) project(folder string, mode int32, sources ...core.VolumeProjection) error {
	if err := errors.Join(os.RemoveAll(folder), v.makeFolder(filepath.Join(folder, "..1")), os.Symlink("..1", filepath.Join(folder, "..data"))); err != nil {
		return err
	}
	for _, source := range sources {
		files, err := v.read(source)
		if err != nil {
			return err
		}
		for name, data := range files {
			file := filepath.Join(folder, "..1", name)
			if err := errors.Join(os.WriteFile(file, data, os.FileMode(mode)), os.Symlink("..data/"+name, filepath.Join(folder, name))); err != nil {
				return err
			}
		}
	}
	return nil
}

// read returns the files of a source.
func (v volumes) read(source core.VolumeProjection) (map[string][]byte, error) {
	files := make(map[string][]byte)
	switch {
	case source.Secret != nil:
		var secret core.Secret
		err := v.node.api.get(v.path("secrets", source.Secret.Name), &secret)
		return selected(secret.Data, source.Secret.Items), err
	case source.ConfigMap != nil:
		var config core.ConfigMap
		err := v.node.api.get(v.path("configmaps", source.ConfigMap.Name), &config)
		for name, text := range config.Data {
			files[name] = []byte(text)
		}
		return selected(files, source.ConfigMap.Items), err
	case source.ServiceAccountToken != nil:
		var reply struct{ Status struct{ Token string } }
		err := v.node.api.call(http.MethodPost, v.path("serviceaccounts", v.pod.Spec.ServiceAccountName)+"/token", fields{}, &reply)
		files[source.ServiceAccountToken.Path] = []byte(reply.Status.Token)
		return files, err
	}
	for _, item := range source.DownwardAPI.Items {
		files[item.Path] = []byte(field(v.pod, item.FieldRef))
	}
	return files, nil
}

// selected returns the files that items names, or all if it is empty.
func selected(files map[string][]byte, items []core.KeyToPath) map[string][]byte {
	if len(items) == 0 {
		return files
	}
	some := make(map[string][]byte)
	for _, item := range items {
		some[item.Path] = files[item.Key]
	}
	return some
}

// field returns the value of a field of a pod.
func field(pod *core.Pod, selector *core.ObjectFieldSelector) string {
	return map[string]string{"metadata.name": pod.Name, "metadata.namespace": pod.Namespace}[selector.FieldPath]
}
